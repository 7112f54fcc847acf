// Starts Firefox or WebKitGTK with a new profile, and sends it W3C WebDriver commands.
// WebKit takes them by HTTP. Debian has no geckodriver, so Firefox takes them by its own transport, Marionette.

import { once } from "node:events";
import { mkdtempSync, writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { type Cluster, until } from "../support/cluster.js";
import type { Network } from "../support/network.js";

/** The commands by their names in Marionette, with their HTTP endpoints. */
const ENDPOINTS = {
  Navigate: "POST url",
  Refresh: "POST refresh",
  ExecuteScript: "POST execute/sync",
  ElementClick: "POST element/{id}/click",
  ElementSendKeys: "POST element/{id}/value",
  SetWindowRect: "POST window/rect",
  TakeScreenshot: "GET screenshot",
};

export type Send = <Value>(command: keyof typeof ENDPOINTS, parameters?: Record<string, unknown>) => Promise<Value>;

export interface Driver {
  /** The browser's name and version. */
  version: string;
  send: Send;
  close(): Promise<void>;
}

interface NewSession {
  sessionId: string;
  capabilities: { browserName: string; browserVersion: string };
}

interface Failure {
  error: string;
  message: string;
}

const FIREFOX_PREFERENCES = {
  // Firefox takes a machine with only loopback to be offline.
  "network.manage-offline-status": false,
  "media.navigator.streams.fake": true,
  "media.navigator.permission.disabled": true,
  "media.peerconnection.ice.loopback": true,
  "permissions.default.camera": 1,
  "permissions.default.microphone": 1,
};

/** A browser's process in the cluster's network namespace, with a home folder of its own. */
class BrowserProcess {
  readonly home: string;

  constructor(
    readonly cluster: Cluster,
    readonly name: string,
  ) {
    this.home = mkdtempSync(join(cluster.dir, `${name}-`));
  }

  /** Returns a function that ends the process and its children. SIGKILL would leave the lock file of Xvfb. */
  start(...command: string[]): () => Promise<void> {
    const [program = "", ...words] = [...this.cluster.enter, "env", "-i", ...this.#variables(), ...command];
    const child = this.cluster.start(this.name, program, words);
    const exited = once(child, "exit");
    return async () => {
      if (child.exitCode === null && child.signalCode === null) process.kill(-Number(child.pid), "SIGTERM");
      await exited;
    };
  }

  /** Without the user's display, session bus, proxy and language. */
  #variables(): string[] {
    return [`PATH=${process.env.PATH}`, `HOME=${this.home}`, `TMPDIR=${this.home}`, "LANG=C.UTF-8"];
  }
}

/** Marionette's packets are `LENGTH:JSON`. */
async function* packets(socket: Socket): AsyncGenerator<unknown> {
  let pending = Buffer.alloc(0);
  for await (const chunk of socket) {
    pending = Buffer.concat([pending, chunk]);
    for (let colon = pending.indexOf(":"); colon > 0; colon = pending.indexOf(":")) {
      const end = colon + 1 + Number(pending.subarray(0, colon));
      if (pending.length < end) break;
      yield JSON.parse(String(pending.subarray(colon + 1, end)));
      pending = pending.subarray(end);
    }
  }
}

/** Connects once Firefox greets. The commands run one after another. */
async function marionette(port: number): Promise<<Value>(command: string, parameters?: object) => Promise<Value>> {
  let socket: Socket;
  let incoming: AsyncGenerator<unknown>;
  await until("Firefox accepts commands", async () => {
    socket = connect(port, "127.0.0.1");
    incoming = packets(socket);
    return (await incoming.next().catch(() => undefined))?.value;
  });
  let id = 0;
  return async <Value>(command: string, parameters = {}) => {
    const packet = JSON.stringify([0, ++id, `WebDriver:${command}`, parameters]);
    socket.write(`${Buffer.byteLength(packet)}:${packet}`);
    const { done, value } = await incoming.next();
    if (done) throw new Error(`${command}: Firefox has closed the connection`);
    const [, , failure, result] = value as [1, number, Failure | null, { value?: Value } | null];
    if (failure) throw new Error(`${command}: ${failure.error}: ${failure.message}`);
    return (result && "value" in result ? result.value : result) as Value;
  };
}

async function firefox(cluster: Cluster, network: Network, name: string): Promise<Driver> {
  const [browser, [port]] = [new BrowserProcess(cluster, name), await cluster.ports(1)];
  const preferences = Object.entries({ ...FIREFOX_PREFERENCES, "marionette.port": port });
  const lines = preferences.map(([key, value]) => `user_pref("${key}", ${value});\n`);
  writeFileSync(join(browser.home, "user.js"), lines.join(""));
  const close = browser.start("firefox-esr", "--headless", "--marionette", "--no-remote", "--profile", browser.home);
  const send = await marionette(Number(new URL(await network.forward(`tcp://127.0.0.1:${port}`)).port));
  const { capabilities } = await send<NewSession>("NewSession");
  return { version: `Firefox ${capabilities.browserVersion}`, send, close };
}

async function webkit(cluster: Cluster, network: Network, name: string): Promise<Driver> {
  const [browser, [port]] = [new BrowserProcess(cluster, name), await cluster.ports(1)];
  const close = browser.start("xvfb-run", "--auto-servernum", "WebKitWebDriver", `--port=${port}`);
  const url = await network.forward(`http://127.0.0.1:${port}`);
  const request = async <Value>(method: string, path: string, body = {}): Promise<Value> => {
    const response = await fetch(url + path, { method, body: method === "POST" ? JSON.stringify(body) : undefined });
    const { value } = await response.json();
    if (!response.ok) throw new Error(`${path}: ${value.error}: ${value.message}`);
    return value;
  };
  await until("WebKitWebDriver accepts commands", () => request("GET", "/status").catch(() => false));
  const { sessionId, capabilities } = await request<NewSession>("POST", "/session", { capabilities: {} });
  const send: Send = (command, { id, ...parameters } = {}) => {
    const [method = "", path] = ENDPOINTS[command].replace("{id}", String(id)).split(" ");
    return request(method, `/session/${sessionId}/${path}`, parameters);
  };
  return { version: `WebKitGTK ${capabilities.browserVersion}`, send, close };
}

export const ENGINES = { firefox, webkit };
