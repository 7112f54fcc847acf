// Bots for the tests of webhooks and mini-apps: calls as JSON, web servers on loopback, and the example programs.

import { type ChildProcess, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { createServer, type RequestListener, type Server } from "node:http";
import { join } from "node:path";
import { expect } from "@playwright/test";
import type { Cluster } from "./cluster.js";
import { ROOT } from "./docs.js";
import { listen } from "./loopback.js";

/** A response as it is, or `{ reason }` of a refusal. */
export type Caller = (method: string, request?: object) => ReturnType<Response["json"]>;

export const until = <T>(value: () => T | Promise<T>) => expect.poll(value, { intervals: [50], timeout: 60_000 });

export class BotWorld {
  /** The gateway that gets the calls. */
  gateway = "gateway-1";
  readonly admin: Caller;
  readonly #servers: Server[] = [];
  readonly #programs: ChildProcess[] = [];

  constructor(readonly cluster: Cluster) {
    this.admin = this.caller(cluster.file.admin_token);
  }

  caller(token: string): Caller {
    return async (method, request = {}) => {
      const response = await this.cluster.post(method, request, token, this.gateway);
      const body = await response.json();
      return response.ok ? body : { reason: body.details?.[0]?.debug?.reason ?? body.message };
    };
  }

  async user(user: string): Promise<Caller> {
    return this.caller(await this.cluster.token(user, "script"));
  }

  async bot(user: string, more: object = {}): Promise<{ token: string; call: Caller }> {
    const made = await this.admin("Admin/CreateBot", { user, name: user, clientId: randomUUID(), ...more });
    expect(made).toHaveProperty("token");
    const call = this.caller(made.token);
    await until(() => call("Bots/GetMe")).toHaveProperty("bot");
    return { token: made.token, call };
  }

  /** Changes a bot, and waits until the gateway knows it. */
  async update(bot: Caller, change: { user: string; origins: string[] }): Promise<void> {
    const { origins } = await this.admin("Admin/UpdateBot", change);
    await until(async () => (await bot("Bots/GetMe")).bot?.origins).toEqual(origins);
  }

  async group(owner: Caller, conversation: string, ...participants: string[]): Promise<void> {
    const made = await owner("Conversations/Create", { conversation, kind: "CONVERSATION_KIND_GROUP", participants });
    expect(made).toMatchObject({ conversation });
  }

  /** Returns the server's origin. */
  async serve(listener: RequestListener): Promise<string> {
    const server = createServer(listener);
    this.#servers.push(server);
    return `http://127.0.0.1:${await listen(server)}`;
  }

  /** Starts a program of `examples/bots`, and returns the line by which it says that it is ready. */
  example(name: string, token: string): Promise<string> {
    return this.#start(`${name}/bot.py`, { BOT_TOKEN: token });
  }

  /** Starts the example of a payment provider. */
  exampleProvider(): Promise<string> {
    return this.#start("shop/provider.py", { ADMIN_TOKEN: this.cluster.file.admin_token });
  }

  async #start(path: string, more: Record<string, string>): Promise<string> {
    const env = { ...process.env, STENTOR_URL: this.cluster.url(), PORT: "0", no_proxy: "*", ...more };
    const program = spawn("python3", [join(ROOT, "examples/bots", path)], { env });
    this.#programs.push(program);
    let [line, errors] = ["", ""];
    program.stdout.on("data", (chunk) => (line += chunk));
    program.stderr.on("data", (chunk) => (errors += chunk));
    await until(() => (line.endsWith("\n") ? line : errors)).toMatch(/^ready/);
    return line.trim();
  }

  stop(): void {
    for (const program of this.#programs) program.kill();
    for (const server of this.#servers) server.close().closeAllConnections();
  }
}
