// A network namespace with only loopback, so that nothing in it can reach another host. Without root it is in a user namespace.

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { listen } from "./loopback.js";

/** Keeps the namespace alive, and makes connections in it for the test's process. */
const HOLDER = `
  require("node:child_process").execFileSync("ip", ["link", "set", "lo", "up"]);
  process.on("message", ({ id, port }) => {
    const socket = new (require("node:net").Socket)().pause();
    socket.on("error", () => process.send(id)).connect(port, "127.0.0.1", () => process.send(id, socket));
  });
  process.send("ready");`;

const ENV = { ...process.env, PATH: `${process.env.PATH}:/usr/sbin:/sbin` };
const IS_ROOT = process.getuid?.() === 0;

export class Network {
  readonly dir: string = mkdtempSync(join(tmpdir(), "stentor-network-"));
  /** The words before a command that run it in the namespace. */
  readonly enter: string[];
  readonly #holder: ChildProcess;
  readonly #children = new Map<string, ChildProcess>();
  readonly #forwards: Server[] = [];
  readonly #dialing = new Map<number, (socket?: Socket) => void>();
  #nextDial = 0;

  private constructor(holder: ChildProcess) {
    this.#holder = holder;
    this.enter = [
      "nsenter",
      `--target=${holder.pid}`,
      "--net",
      ...(IS_ROOT ? [] : ["--user", "--preserve-credentials"]),
    ];
    holder.on("message", (id: number, socket) => {
      this.#dialing.get(id)?.(socket as Socket | undefined);
      this.#dialing.delete(id);
    });
  }

  static async create(): Promise<Network> {
    const words = ["--net", ...(IS_ROOT ? [] : ["--map-root-user"]), process.execPath, "-e", HOLDER];
    const holder = spawn("unshare", words, { env: ENV, stdio: ["ignore", "ignore", "inherit", "ipc"] });
    const [first] = await Promise.race([once(holder, "message"), once(holder, "exit")]);
    if (first !== "ready")
      throw new Error("the tests of calls need iproute2, and root or unprivileged user namespaces");
    return new Network(holder);
  }

  /** Writes a file that only this user can read, and returns its path. */
  write(name: string, content: string, mode = 0o600): string {
    writeFileSync(join(this.dir, name), content, { mode });
    return join(this.dir, name);
  }

  /** A script that runs `program` in the namespace. */
  wrap(name: string, program: string): string {
    return this.write(name, `#!/bin/sh\nexec ${this.enter.join(" ")} '${program}' "$@"\n`, 0o700);
  }

  /** Runs a command in the namespace to its end. */
  run(command: string[]): Promise<{ failed: boolean; stdout: string; stderr: string }> {
    return new Promise((ended) => {
      const words = [...this.enter.slice(1), ...command];
      execFile("nsenter", words, { env: ENV }, (error, stdout, stderr) => ended({ failed: !!error, stdout, stderr }));
    });
  }

  /** Gives loopback another IPv4 address. */
  async addAddress(ip: string): Promise<void> {
    const { failed, stderr } = await this.run(["ip", "address", "replace", `${ip}/32`, "dev", "lo"]);
    if (failed) throw new Error(stderr);
  }

  /** Starts a server unless it runs, and waits until it accepts connections on a TCP port. It dies with this process. */
  async serve(name: string, port: number, command: string[]): Promise<void> {
    if (this.#children.has(name)) return;
    const log = join(this.dir, `${name}.log`);
    const output = openSync(log, "a");
    const words = [...this.enter.slice(1), "setpriv", "--pdeathsig=KILL", ...command];
    const child = spawn("nsenter", words, { stdio: ["ignore", output, output] });
    this.#children.set(name, child);
    child.on("exit", () => this.#children.delete(name));
    while (this.#children.has(name)) {
      if ((await this.#dial(port))?.destroy()) return;
      await new Promise((retry) => setTimeout(retry, 25));
    }
    throw new Error(`${name} has exited:\n${readFileSync(log, "utf8")}`);
  }

  async kill(name: string): Promise<void> {
    const child = this.#children.get(name);
    if (child?.kill("SIGKILL")) await once(child, "exit");
  }

  /** A URL by which the test's own process reaches an HTTP or WebSocket server of the namespace. */
  async forward(url: string): Promise<string> {
    const { protocol, port } = new URL(url);
    const server = createServer(async (outer) => {
      outer.on("error", () => {});
      const inner = await this.#dial(Number(port));
      if (!inner) return void outer.destroy();
      inner.on("error", () => outer.destroy());
      outer.on("close", () => inner.destroy());
      outer.pipe(inner).pipe(outer);
    });
    this.#forwards.push(server);
    return `${protocol}//127.0.0.1:${await listen(server.unref())}`;
  }

  #dial(port: number): Promise<Socket | undefined> {
    return new Promise((connected) => {
      const id = this.#nextDial++;
      this.#dialing.set(id, connected);
      this.#holder.send({ id, port });
    });
  }

  async close(): Promise<void> {
    for (const server of this.#forwards) server.close();
    await Promise.all([...this.#children.keys()].map((name) => this.kill(name)));
    if (this.#holder.kill()) await once(this.#holder, "exit");
    rmSync(this.dir, { recursive: true, force: true });
  }
}
