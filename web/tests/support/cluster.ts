// A cluster of real processes, made by `stentor cluster up`. `STENTOR_BIN` names the binary.

import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";

export const STENTOR: string = process.env.STENTOR_BIN ?? "stentor";

/** What `cluster.json` says. */
export interface ClusterFile {
  nodes: {
    name: string;
    role: string;
    pid?: number;
    quic?: string;
    data_dir?: string;
    xmpp?: Record<string, string>;
  }[];
  ca: string;
  app: string;
  admin_token: string;
  console: string;
  users: { user: string; token: string; chat: string }[];
}

export class Cluster {
  readonly dir: string = mkdtempSync(join(tmpdir(), "stentor-web-"));
  /** More variables for commands, and for the nodes that they start. */
  readonly env: Record<string, string> = {};

  /** `enter` stands before each command, to run it in a network namespace. */
  constructor(readonly enter: string[] = []) {}

  static async up({ brokers = 3, gateways = 1, shards = 4, env = {}, enter = [] as string[] } = {}): Promise<Cluster> {
    const cluster = new Cluster(enter);
    Object.assign(cluster.env, env);
    await cluster.run("cluster", "up", `--brokers=${brokers}`, `--gateways=${gateways}`, `--shards=${shards}`);
    return cluster;
  }

  get file(): ClusterFile {
    return JSON.parse(readFileSync(join(this.dir, "cluster.json"), "utf8"));
  }

  #command(words: string[]): [string, string[]] {
    const [program = STENTOR, ...rest] = [...this.enter, STENTOR, ...words];
    return [program, rest];
  }

  /** Runs a command of `stentor` in this cluster, and returns what it prints. */
  async run(...words: string[]): Promise<string> {
    const options = { env: { ...process.env, ...this.env, STENTOR_DIR: this.dir }, maxBuffer: 256 << 20 };
    return (await promisify(execFile)(...this.#command(words), options)).stdout.trim();
  }

  /** Sends each line as a message of this user. */
  async send(user: string, conversation: string, lines: string[]): Promise<void> {
    const words = ["send", conversation, "--stdin", "--user", user, "--dir", this.dir];
    const sending = promisify(execFile)(...this.#command(words), { maxBuffer: 256 << 20 });
    sending.child.stdin?.end(lines.join("\n"));
    await sending;
  }

  token(user: string, device = "browser"): Promise<string> {
    return this.run("token", "--user", user, "--device", device);
  }

  /** Where a gateway serves pages, without a slash at the end. */
  url(gateway = "gateway-1"): string {
    return `http://${this.file.nodes.find((node) => node.name === gateway)?.quic}`;
  }

  async down(): Promise<void> {
    await this.run("cluster", "down");
    rmSync(this.dir, { recursive: true, force: true });
  }
}
