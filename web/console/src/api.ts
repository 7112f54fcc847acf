// The API of the gateway that has served the page.

import { type CallOptions, createClient, type Interceptor } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-web";
import { Admin, type App, Conversations, Feed, Files, Messages, Presence, Push, Users } from "@stentor/client/api";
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

/** The app of this name, as a list of one or none. It reads only the pages near the name. */
export async function findApp(name: string, options?: CallOptions): Promise<App[]> {
  const prefix = [...name].slice(0, -1).join("");
  for (let after = prefix; ;) {
    const { apps, next } = await admin.listApps({ after, limit: 100 }, options);
    const found = apps.filter(({ app }) => app === name);
    if (found.length > 0 || !next || !next.startsWith(prefix)) return found;
    after = next;
  }
}
