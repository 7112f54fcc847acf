// The cluster harness of the TypeScript and JavaScript suites: real processes on loopback. `STENTOR_BIN` names the binary.
// It imports only Node's modules, and has only syntax that Node can strip, so that the programs in tests/ can import it.

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

export const STENTOR: string = process.env.STENTOR_BIN ?? "stentor";

// The Python harness has the ports from 10,000, and the Rust tests those from 18,000.
const PORTS = { first: 14_000, end: 18_000, block: 100, forNodes: 70 };
const KEPT_LOGS = join(import.meta.dirname, "../../../test-results/nodes");

export interface Node {
  name: string;
  role: string;
  pid?: number;
  quic?: string;
  http?: string;
  data_dir?: string;
  xmpp?: Record<string, string>;
}

/** The content of `cluster.json`. */
export interface ClusterFile {
  nodes: Node[];
  ca: string;
  app: string;
  admin_token: string;
  console: string;
  users: { user: string; token: string; chat: string }[];
}

export interface Size {
  brokers?: number;
  gateways?: number;
  shards?: number;
  /** More options of `cluster up`. */
  flags?: string[];
}

type Word = string | number;

/** Runs a program, and returns its output. */
export async function run(program: string, words: Word[], { env = process.env, input = "" } = {}): Promise<string> {
  const running = promisify(execFile)(program, words.map(String), { env, maxBuffer: 500_000_000 });
  // A program that fails early does not read its input.
  running.child.stdin?.on("error", () => {}).end(input);
  return (await running).stdout.trim();
}

/** Polls until `condition` returns something true, and returns that. */
export async function until<T>(
  what: string | (() => string),
  condition: () => T | Promise<T>,
  everyMs = 25,
): Promise<T> {
  for (const deadline = Date.now() + 300_000; ; await sleep(everyMs)) {
    const value = await condition();
    if (value) return value;
    if (Date.now() > deadline) throw new Error(`timeout: ${typeof what === "string" ? what : what()}`);
  }
}

/** Listens on the first port of a free block. That reserves the block, also against other processes. */
async function claimPorts(): Promise<{ server: Server; first: number }> {
  for (let first = PORTS.first; first < PORTS.end; first += PORTS.block) {
    const server = createServer().listen(first, "127.0.0.1").unref();
    if (await once(server, "listening").catch(() => false)) return { server, first };
  }
  throw new Error(`all port blocks from ${PORTS.first} to ${PORTS.end} are in use`);
}

function kill(pid: number): void {
  try {
    process.kill(pid, "SIGKILL");
  } catch {
    // It has ended already.
  }
}

/** All clusters of this process. Their logs last until it ends, and are kept if it fails. */
const clusters: Cluster[] = [];

process.on("exit", (code) => {
  for (const cluster of clusters) cluster.kill();
  if (code) keepLogs(KEPT_LOGS);
  for (const { dir } of clusters) rmSync(dir, { recursive: true, force: true, maxRetries: 9 });
});

/** Copies the logs of the clusters that have run since `sinceMs` into a folder. */
export function keepLogs(folder: string, sinceMs = 0): void {
  for (const { dir, logs } of clusters.filter((it) => it.endedMs >= sinceMs && existsSync(it.logs))) {
    cpSync(logs, join(folder, basename(dir)), { recursive: true });
    console.error(`node logs: ${join(folder, basename(dir))}`);
  }
}

/** For programs outside Playwright: a signal ends the clusters, and then the process. */
export function exitOnSignals(): void {
  for (const signal of ["SIGINT", "SIGTERM"])
    process.once(signal, () => Promise.allSettled(clusters.map((it) => it.down())).then(() => process.exit(1)));
}

export class Cluster {
  readonly dir: string = mkdtempSync(join(tmpdir(), "stentor-"));
  readonly logs: string = join(this.dir, "logs");
  /** More variables for commands, and for the nodes that they start. */
  readonly env: Record<string, string | undefined> = {};
  /** What `down` does first. */
  readonly cleanups: (() => unknown)[] = [];
  endedMs = Number.POSITIVE_INFINITY;
  readonly #children = new Set<ChildProcess>();
  #claim?: ReturnType<typeof claimPorts>;
  #nextPort = PORTS.forNodes;

  /** Stands before each command, to run it in a network namespace. */
  readonly enter: string[];

  constructor(enter: string[] = []) {
    this.enter = enter;
    clusters.push(this);
  }

  static up(size: Size = {}): Promise<Cluster> {
    return new Cluster().up(size);
  }

  async up({ brokers = 1, gateways = 1, shards = 4, flags = [] }: Size = {}): Promise<this> {
    await this.run("cluster", "up", `--brokers=${brokers}`, `--gateways=${gateways}`, `--shards=${shards}`, ...flags);
    return this;
  }

  async #firstPort(): Promise<number> {
    this.#claim ??= claimPorts();
    return (await this.#claim).first;
  }

  /** Ports of this cluster's block for other servers, and for nodes with a configuration of their own. */
  async ports(count: number): Promise<number[]> {
    const first = await this.#firstPort();
    if (this.#nextPort + count > PORTS.block) throw new Error("the cluster's block has no more ports");
    return Array.from({ length: count }, () => first + this.#nextPort++);
  }

  get file(): ClusterFile {
    return JSON.parse(readFileSync(join(this.dir, "cluster.json"), "utf8"));
  }

  nodes(role: string): Node[] {
    return this.file.nodes.filter((node) => node.role === role);
  }

  node(name: string): Node {
    const node = this.file.nodes.find((node) => node.name === name);
    if (!node) throw new Error(`the cluster has no ${name}; start it with a larger size`);
    return node;
  }

  /** Where a gateway serves pages, without a slash at the end. */
  url(gateway = "gateway-1"): string {
    return `http://${this.node(gateway).quic}`;
  }

  /** Runs a command of `stentor` in this cluster, and returns its output. */
  run(...words: Word[]): Promise<string> {
    return this.pipe("", ...words);
  }

  /** The same with standard input. */
  async pipe(input: string, ...words: Word[]): Promise<string> {
    const [first, [program, ...rest]] = [await this.#firstPort(), [...this.enter, STENTOR, ...words]];
    const own = { STENTOR_DIR: this.dir, STENTOR_PORTS: `${first + 1}-${first + PORTS.forNodes - 1}` };
    return run(String(program), rest, { env: { ...process.env, ...this.env, ...own }, input });
  }

  /** The JSON lines of a command. */
  async rows<Row>(...words: Word[]): Promise<Row[]> {
    return (await this.run(...words, "--json")).split("\n").flatMap((line) => (line ? [JSON.parse(line)] : []));
  }

  /** Sends each line as a message of this user. */
  async send(user: string, conversation: string, lines: string[]): Promise<void> {
    await this.pipe(lines.join("\n"), "send", conversation, "--stdin", "--user", user);
  }

  token(user: string, device = "browser"): Promise<string> {
    return this.run("token", "--user", user, "--device", device);
  }

  /** Posts a call as JSON, by default as the admin. */
  post(method: string, request: object, token = this.file.admin_token, gateway?: string): Promise<Response> {
    const headers = { "content-type": "application/json", authorization: `Bearer ${token}` };
    const init = { method: "POST", headers, body: JSON.stringify(request) };
    return fetch(`${this.url(gateway)}/stentor.v1.${method}`, init);
  }

  /** The response to a call that must succeed. */
  async call<Result>(method: string, request: object, token?: string): Promise<Result> {
    const response = await this.post(method, request, token);
    if (response.status !== 200) throw new Error(`${method}: ${response.status} ${await response.text()}`);
    return (await response.json()) as Result;
  }

  signal(name: string, which: NodeJS.Signals): void {
    const { pid } = this.node(name);
    if (!pid) throw new Error(`${name} has no process`);
    process.kill(pid, which);
  }

  /** Waits until a change has reached all nodes of a role: until `check` holds for each of their names. */
  async everywhere(check: (name: string) => unknown, role = "gateway"): Promise<void> {
    for (const { name } of this.nodes(role)) await until(`a change reaches ${name}`, () => check(name));
  }

  /** The values of a node's metric. Without labels in `name`, there is one for each set of labels. */
  async metric(node: string, name: string): Promise<number[]> {
    const lines = (await (await fetch(`http://${this.node(node).http}/metrics`)).text()).split("\n");
    const own = lines.filter((line) => line.startsWith(`${name} `) || line.startsWith(`${name}{`));
    return own.map((line) => Number(line.split(" ").at(-1)));
  }

  /** Starts a program that `down` kills, with its children. Its output goes to the log `name`, unless it is `piped`. */
  start(name: string, program: string, words: Word[], { env = {}, piped = false } = {}): ChildProcess {
    mkdirSync(this.logs, { recursive: true });
    const log = openSync(join(this.logs, `${name}.log`), "a");
    const child = spawn(program, words.map(String), {
      cwd: this.dir,
      detached: true,
      env: { ...process.env, ...this.env, STENTOR_DIR: this.dir, ...env },
      stdio: piped ? ["pipe", "pipe", log] : ["ignore", log, log],
    });
    this.#children.add(child.once("exit", () => this.#children.delete(child)));
    return child;
  }

  /** Writes `NAME.pem` and `NAME.key` for each name and role, and their authority `ca.pem`. */
  async certify(roles: Record<string, string>): Promise<void> {
    for (const [name, role] of Object.entries(roles))
      await this.run("config", "certificates", this.dir, `--name=${name}`, `--role=${role}`, "--host=127.0.0.1");
  }

  /** Starts a node from its own configuration, without `cluster up`. It has the certificate named after its role. */
  async startNode(name: string, role: string, settings: string): Promise<void> {
    const [file, [port]] = [join(this.dir, `${name}.toml`), await this.ports(1)];
    const tls = `tls = { ca = "ca.pem", cert = "${role}.pem", key = "${role}.key" }`;
    writeFileSync(file, `name = "${name}"\nhttp_listen = "127.0.0.1:${port}"\n${tls}\n${settings}\n`);
    this.start(name, STENTOR, [role, "--config", file]);
  }

  /** The process ids of the running nodes. An id can be reused, so the command line must name this cluster. */
  #nodePids(): number[] {
    const nodes = existsSync(join(this.dir, "cluster.json")) ? this.file.nodes : [];
    return nodes.flatMap(({ pid }) => {
      try {
        return pid && readFileSync(`/proc/${pid}/cmdline`, "utf8").includes(`${basename(this.dir)}/`) ? [pid] : [];
      } catch {
        return [];
      }
    });
  }

  kill(): void {
    for (const { pid } of this.#children) if (pid) kill(-pid);
    for (const pid of this.#nodePids()) kill(pid);
  }

  /** Kills all processes, and removes everything but the logs. */
  async down(): Promise<void> {
    for (const cleanup of this.cleanups.splice(0)) await cleanup();
    this.kill();
    await until("the cluster has ended", () => this.#children.size + this.#nodePids().length === 0);
    for (const name of readdirSync(this.dir).filter((name) => name !== "logs"))
      rmSync(join(this.dir, name), { recursive: true, force: true, maxRetries: 9 });
    (await this.#claim)?.server.close();
    this.endedMs = Date.now();
  }
}
