// A cluster of real processes on loopback for the checks of the feed, and the commands that run against it.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

export const run = async (program, args) =>
  (await promisify(execFile)(program, args.map(String), { maxBuffer: 500_000_000 })).stdout.trim();

/** `what` is a text, or a function that returns one. */
export async function until(what, condition, everyMs = 100) {
  for (const deadline = Date.now() + 300_000; !(await condition()); await sleep(everyMs)) {
    if (Date.now() > deadline) throw new Error(`timeout: ${typeof what === "string" ? what : what()}`);
  }
}

export class Cluster {
  folder = mkdtempSync(join(tmpdir(), "stentor-feed."));
  dir = join(this.folder, "cluster");
  /** What `stop` does first. */
  cleanups = [];
  #children = new Set();

  stentor(...args) {
    return run(process.env.STENTOR_BIN, [...args, "--dir", this.dir]);
  }

  /** The JSON lines of a command. */
  async rows(...args) {
    const lines = (await this.stentor(...args, "--json")).split("\n");
    return lines.filter(Boolean).map((line) => JSON.parse(line));
  }

  /** Starts a command. `take` gets each complete JSON line, and `ended` resolves to the exit code after the last. */
  spawn(args, take) {
    const stdio = ["pipe", take ? "pipe" : "ignore", "pipe"];
    const child = spawn(process.env.STENTOR_BIN, [...args.map(String), "--dir", this.dir], { stdio });
    let rest = "";
    child.stdout?.setEncoding("utf8").on("data", (text) => {
      const lines = (rest + text).split("\n");
      rest = lines.pop();
      for (const line of lines) take(JSON.parse(line));
    });
    child.errors = "";
    child.stderr.setEncoding("utf8").on("data", (text) => (child.errors = (child.errors + text).slice(-2_000)));
    child.stdin.on("error", () => {});
    child.ended = once(child, "close").then(([code]) => this.#children.delete(child) && code);
    this.#children.add(child);
    return child;
  }

  nodes(role) {
    return JSON.parse(readFileSync(join(this.dir, "cluster.json"))).nodes.filter((node) => node.role === role);
  }

  /** The sum of a metric over all nodes of a role, and over its labels. */
  async metric(role, name) {
    const pages = await Promise.all(this.nodes(role).map((node) => fetch(`http://${node.http}/metrics`).then((it) => it.text())));
    const lines = pages.flatMap((page) => page.split("\n")).filter((line) => line.split(/[ {]/)[0] === name);
    if (lines.length === 0) throw new Error(`no ${role} has the metric ${name}`);
    return lines.reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
  }

  /** The CPU time of all nodes of a role so far, in µs. */
  cpuUs(role) {
    const ticks = this.nodes(role).flatMap(({ pid }) => readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1).split(" ").slice(11, 13));
    return ticks.reduce((sum, count) => sum + Number(count) * 10_000, 0);
  }

  async stop() {
    for (const cleanup of this.cleanups.splice(0)) await Promise.resolve(cleanup()).catch(() => {});
    await Promise.all([...this.#children].map((child) => (child.kill("SIGKILL"), child.ended)));
    await this.stentor("cluster", "down").catch(() => {});
    rmSync(this.folder, { recursive: true, force: true });
  }
}
