// The push helpers: the requests that they make.

import { expect, test, vi } from "vitest";
import type { Client } from "./client.js";
import { PushProvider } from "./gen/stentor/v1/api_pb.js";
import { pushFields, registerPush, webPushToken } from "./push.js";

test("a browser's subscription is registered with its keys, time zone and language", async () => {
  const calls: unknown[] = [];
  const call = async (method: { name: string }, request: unknown) => calls.push([method.name, request]);
  const token = webPushToken({ endpoint: "https://push.example/1", keys: { p256dh: "key", auth: "secret" } });
  vi.stubGlobal("navigator", { language: "ja-JP" });
  await registerPush({ call } as unknown as Client, token, "Asia/Tokyo");
  vi.unstubAllGlobals();
  const expected = { provider: PushProvider.WEB, token: "https://push.example/1", p256dh: "key", auth: "secret" };
  expect(calls).toEqual([["Register", { token: { ...expected, language: "ja-JP" }, timeZone: "Asia/Tokyo" }]]);
});

test("only what is asked for becomes a field", () => {
  expect(pushFields({ silent: false })).toEqual({});
  expect(pushFields({ text: "", silent: true })).toEqual({ "stentor.push_text": "", "stentor.push_silent": "true" });
});
