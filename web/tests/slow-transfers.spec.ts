// Measures a fast transfer and the gateway's memory beside 1,000 slow transfers, each on its own TLS connection.
// The clients and the store share the machine, so the time at an idle gateway is printed too.

import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:http2";
import { request } from "node:https";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "@playwright/test";
import { Cluster, run } from "./support/cluster.js";
import { Bucket } from "./support/peers/bucket.js";
import { Tus } from "./support/tus.js";

const TRANSFERS = 1_000;
const USERS = Array.from({ length: 20 }, (_, at) => `user${at}`);
const FILE_BYTES = 24 << 20;
/** What a slow transfer moves in each interval. */
const STEP = Buffer.alloc(16_000);
const INTERVAL_MS = 2_000;
/** Long enough for every upload to fill a piece. */
const SETTLE_MS = 40_000;

/** Slow transfers. A quarter use HTTP/1.1, whose downloads fill megabytes of socket buffers on loopback. */
class Crowd {
  /** None may end. */
  ended = 0;
  readonly origin: string;
  readonly authority: string;

  constructor(readonly cluster: Cluster) {
    this.origin = cluster.url().replace("http:", "https:");
    this.authority = join(cluster.dir, "pki/ca.pem");
  }

  async upload(user: Tus, number: number): Promise<void> {
    const stream = this.#open(user, number, "PATCH", await user.create(FILE_BYTES));
    stream.on("response", () => this.ended++);
    this.#repeat(() => stream.write(STEP));
  }

  /** Every third download is paused. */
  async download(user: Tus, number: number, path: string): Promise<void> {
    const stream = this.#open(user, number, "GET", path).end();
    const [response] = await once(stream, "response");
    expect(response.statusCode ?? response[":status"]).toBe(200);
    const body: Readable = response.statusCode ? response : stream;
    body.on("error", () => {});
    if (number % 3 > 0) this.#repeat(() => body.read(STEP.length));
  }

  /** The median seconds of a fast upload and of a fast download, at the crowded gateway and then at the idle one. */
  async time(user: Tus, file: string): Promise<number[][]> {
    const headers = Object.entries(user.headers).flatMap((pair) => ["-H", pair.join(": ")]);
    const flags = ["-fsS", "--noproxy", "*", "--cacert", this.authority, "-o/dev/null", "-w%{time_total}", ...headers];
    const origins = [this.origin, `https://${this.cluster.node("gateway-2").quic}`];
    const gateways = origins.map((origin) => ({ origin, uploads: [] as number[], downloads: [] as number[] }));
    for (let round = 0; round < 7; round++) {
      for (const { origin, uploads, downloads } of gateways) {
        const url = origin + (await user.create(FILE_BYTES));
        uploads.push(Number(await run("curl", [...flags, "-XPATCH", "-T", file, url])));
        downloads.push(Number(await run("curl", [...flags, url])));
      }
    }
    return gateways.map((it) =>
      [it.uploads, it.downloads].map((all) => Number(all.toSorted((a, b) => a - b)[3]?.toFixed(3))),
    );
  }

  #open({ headers }: Tus, number: number, method: string, path: string): Writable {
    const ca = readFileSync(this.authority);
    const session = number % 4 > 0 ? connect(this.origin, { ca }).on("error", () => {}) : undefined;
    const stream: Writable =
      session?.request({ ...headers, ":method": method, ":path": path }) ??
      request(this.origin + path, { ca, method, headers, agent: false });
    this.cluster.cleanups.push(() => (session ?? stream).destroy());
    return stream.on("error", () => {}).on("close", () => this.ended++);
  }

  #repeat(step: () => unknown): void {
    const timer = setInterval(step, INTERVAL_MS);
    this.cluster.cleanups.push(() => clearInterval(timer));
  }
}

function megabytes(cluster: Cluster, field: string): number {
  const status = readFileSync(`/proc/${cluster.node("gateway-1").pid}/status`, "utf8");
  return (Number(new RegExp(`${field}:\\s*(\\d+)`).exec(status)?.[1]) * 1_024) / 1e6;
}

async function measure(cluster: Cluster, store: string, direction: string): Promise<void> {
  const bucket = store === "bucket" ? await Bucket.start(cluster) : undefined;
  await cluster.up({ gateways: 2, flags: ["--no-search", ...(bucket?.configure(cluster) ?? [])] });
  if (bucket) bucket.latencyMs = 20;
  await cluster.run("conversation", "create", "--kind=group", "--id=tea", ...USERS.map((it) => `--participant=${it}`));
  const users = await Promise.all(USERS.map(async (user) => new Tus(cluster, await cluster.token(user))));
  const [token, before] = [await cluster.token("ann"), megabytes(cluster, "VmRSS")];
  const [ann, crowd, file] = [new Tus(cluster, token), new Crowd(cluster), join(cluster.dir, "content")];
  const [content, path] = ["x".repeat(FILE_BYTES), await ann.create(FILE_BYTES)];
  writeFileSync(file, content);
  await ann.write(path, content);
  await cluster.call("Messages/Send", { conversation: "tea", files: [path.split(".").at(-1)] }, token);
  const [alone = []] = await crowd.time(ann, file);
  for (let at = 0; at < TRANSFERS;) {
    const begin = (user: Tus) =>
      direction === "uploads" ? crowd.upload(user, at++) : crowd.download(user, at++, path);
    await Promise.all(users.map(begin));
  }
  await sleep(SETTLE_MS);
  const [beside = [], idle = []] = await crowd.time(ann, file);
  const growth = megabytes(cluster, "VmHWM") - before;
  console.log(
    `${store}, slow ${direction}: up and down ${alone} s alone, ${beside} s beside, ${idle} s idle; +${growth.toFixed()} MB`,
  );
  expect(crowd.ended, "slow transfers that have ended").toBe(0);
  expect(growth).toBeLessThanOrEqual(256);
  for (const [at, seconds] of alone.entries()) expect(beside[at]).toBeLessThanOrEqual(2 * seconds);
}

for (const store of ["folder", "bucket"]) {
  for (const direction of ["uploads", "downloads"]) {
    test(`a ${store} stays fast beside 1,000 slow ${direction}`, { tag: "@soak" }, async () => {
      test.skip(!process.env.STENTOR_FIGURES, "a measurement that needs a quiet machine");
      test.setTimeout(600_000);
      const cluster = new Cluster();
      await measure(cluster, store, direction).finally(() => cluster.down());
    });
  }
}
