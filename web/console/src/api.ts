// The API of the gateway that has served the page.

import { createClient, type Interceptor } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-web";
import { Admin, Conversations, Feed, Files, Messages, Presence, Push, Users } from "@stentor/client/api";
import { GATEWAY } from "../../shared/gateway.js";
import { bearer } from "./session.js";

const authorize: Interceptor = (next) => async (request) => {
  request.header.set("authorization", `Bearer ${await bearer()}`);
  return next(request);
};

const transport = createConnectTransport({
  baseUrl: GATEWAY.href,
  interceptors: [authorize],
  defaultTimeoutMs: 12_000,
});

export const admin = createClient(Admin, transport);
export const conversations = createClient(Conversations, transport);
export const files = createClient(Files, transport);
export const feed = createClient(Feed, transport);
export const messages = createClient(Messages, transport);
export const presence = createClient(Presence, transport);
export const push = createClient(Push, transport);
export const users = createClient(Users, transport);
