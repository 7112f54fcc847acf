import { expect, test } from "vitest";
import { type Key, newApp, withKey, withoutKey } from "./keys.js";

const key = (kid: string, publicKeyPem = "public"): Key => ({ kid, algorithm: "EdDSA", publicKeyPem });
const apps = [{ app: "shop", keys: [key("mine"), key("old")] }];
const me = { token: "", app: "shop", user: "ann", device: "", kid: "mine" };

test("no change takes the operator's key away", () => {
  expect(() => withoutKey(apps, me, "mine")).toThrow("lock you out");
  expect(() => withKey(apps, "shop", key("mine", "another"))).toThrow("already");
  expect(() => newApp(apps, "shop", key("new"))).toThrow("already");
  expect(() => withKey([], "shop", key("new"))).toThrow("no app");
  expect(withoutKey(apps, me, "old").keys).toEqual([key("mine")]);
});

test("a private key is never sent", () => {
  expect(() => withKey(apps, "shop", key("new", "-----BEGIN PRIVATE KEY-----"))).toThrow("private key");
  expect(() => newApp(apps, "other", key("new", "-----BEGIN EC PRIVATE KEY-----"))).toThrow("private key");
});
