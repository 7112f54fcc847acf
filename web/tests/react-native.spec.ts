// The packed SDK under React Native's Metro and Hermes compiler, with their default settings. No current Hermes runs here, so
// the bundle runs in Node's `vm`, with React Native's `URL` and `AbortController`, against a real gateway.

import { execFile } from "node:child_process";
import { EventEmitter } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { createContext, runInContext } from "node:vm";
import { expect } from "@playwright/test";
import WebSocket from "ws";
import type * as sdk from "../../clients/web/src/index.js";
import { group, stored, test } from "./support/chat.js";
import { documented, packSdk } from "./support/docs.js";
import { Wire } from "./support/wire.js";

const PACKAGES = ["react-native", "@react-native/metro-config", "@react-native/babel-preset"].map(
  (name) => `${name}@0.88.1`,
);
const FILES = {
  "package.json": "{}",
  "babel.config.js": 'module.exports = { presets: ["module:@react-native/babel-preset"] };',
  "metro.config.js": 'module.exports = require("@react-native/metro-config").getDefaultConfig(__dirname);',
  "globals.js": `globalThis.URL = require("./node_modules/react-native/Libraries/Blob/URL").URL;
    globalThis.AbortController = require("./node_modules/react-native/src/private/webapis/dom/abort-api/AbortController").AbortController;`,
  // The manual's program, whose native modules the test supplies.
  "connect.js": documented("React Native", "js").replace(/^import .*react-native.*\n/gm, ""),
  "index.js": `import "./globals.js";
    import { connect } from "./connect.js";
    import { Stores, text } from "@stentor/client";
    import { useMessages } from "@stentor/client/react";
    globalThis.app = { connect, Stores, text, useMessages };`,
};

type App = Pick<typeof sdk, "Stores" | "text"> & { connect(url: string, token: () => string): sdk.Client };

async function bundle(dir: string): Promise<string> {
  const cwd = join(dir, "app");
  mkdirSync(cwd);
  for (const [name, content] of Object.entries(FILES)) writeFileSync(join(cwd, name), content);
  const own = Object.entries(process.env).filter(([name]) => !/^(npm_|NODE_PATH$)/.test(name));
  const env = { ...Object.fromEntries(own), TMPDIR: dir, npm_config_prefer_offline: "true", npm_config_audit: "false" };
  const run = (program: string, ...words: string[]) => promisify(execFile)(program, words, { cwd, env });
  await run("npm", "install", "--ignore-scripts", await packSdk(dir), ...PACKAGES, "@babel/runtime@7");
  await run("node_modules/.bin/metro", "build", "index.js", "-O", "out.js", "-p", "android", "--minify", "false");
  await run(
    "node_modules/hermes-compiler/hermesc/linux64-bin/hermesc",
    "-w",
    "-emit-binary",
    "-out",
    "out.hbc",
    "out.js",
  );
  return readFileSync(join(cwd, "out.js"), "utf8");
}

function launch(code: string, globals: object): App {
  const timers = { setTimeout, clearTimeout, setInterval, clearInterval, queueMicrotask, performance };
  const runtime = { navigator: { product: "ReactNative" }, nativeModuleProxy: {}, RN$Bridgeless: true };
  const context = createContext({ ...timers, ...runtime, TextEncoder, Uint8Array, WebSocket, ...globals });
  runInContext(code, context);
  return context.app;
}

test("React Native: the SDK compiles, sends over a restart, and follows the app's state", { tag: "@soak" }, async ({
  cluster,
}) => {
  test.setTimeout(900_000);
  const [code, wire, token] = [await bundle(cluster.dir), await Wire.open(cluster), await cluster.token("mo")];
  expect(() => launch(code, {})).toThrow(/polyfill for TextDecoder and crypto.getRandomValues/);
  await group(cluster, "tea", "mo", "nan");
  const [values, changes] = [new Map<string, string>(), new EventEmitter()];
  const AsyncStorage: sdk.KeyValueStorage = {
    getAllKeys: async () => [...values.keys()],
    getItem: async (key) => values.get(key) ?? null,
    setItem: async (key, value) => values.set(key, value),
    removeItem: async (key) => values.delete(key),
  };
  const AppState: sdk.AppStateSource = {
    currentState: "active",
    addEventListener: (type, listener) => changes.on(type, listener) && { remove: () => changes.off(type, listener) },
  };
  const globals = {
    AsyncStorage,
    AppState,
    TextDecoder,
    crypto: { getRandomValues: crypto.getRandomValues.bind(crypto) },
  };

  wire.cut(true);
  const first = launch(code, globals).connect(wire.url, () => token);
  first.send("tea", "written offline").catch(() => {});
  await expect.poll(() => [...values.keys()].join()).toContain("/send/");
  await first.close();
  wire.cut(false);
  const app = launch(code, globals);
  const client = app.connect(wire.url, () => token);
  const messages = new app.Stores(client).messages("tea", { messagesOnly: true });
  messages.subscribe(() => {});
  const shown = (): string => messages.getSnapshot().events.map(app.text).join();
  await expect.poll(shown).toBe("written offline");

  const last = client.send("tea", "before leaving");
  changes.emit("change", "background");
  await last;
  await expect.poll(() => [wire.openConnections, client.status]).toMatchObject([0, { reason: "PAUSED" }]);
  const connections = wire.connections;
  await cluster.send("nan", "tea", ["meanwhile"]);
  expect(await stored(cluster, "nan", "tea")).toHaveLength(3);
  expect(wire.connections).toBe(connections);
  changes.emit("change", "active");
  await expect.poll(shown).toBe("written offline,before leaving,meanwhile");
  await client.close();
  expect(changes.listenerCount("change")).toBe(0);
});
