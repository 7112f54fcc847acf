// Measures how far a slow receiver of batches lags behind one busy conversation, and restarts the worker with a deferred event.

import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "@playwright/test";
import { Cluster, STENTOR } from "./support/cluster.js";
import { listen } from "./support/loopback.js";
import type { Payload } from "./support/receiver.js";

const [RECEIVER_MS, RATE, SECONDS] = [200, 200, 60];

/** Sends at a fixed rate, without waiting for responses. A message's text is the time at which it was due. */
async function load(cluster: Cluster): Promise<void> {
  const sender = cluster.start("sender", STENTOR, ["send", "busy", "--stdin", "--user=ann"], { piped: true });
  sender.stdout?.resume();
  const began = Date.now();
  for (let n = 0; n < RATE * SECONDS; n++) {
    const dueMs = began + (n * 1_000) / RATE;
    if (dueMs > Date.now()) await sleep(dueMs - Date.now());
    sender.stdin?.write(`${dueMs}\n`);
  }
  sender.stdin?.end();
}

test("a receiver of 200 ms keeps up with 200 events per second", { tag: "@soak" }, async () => {
  test.setTimeout(300_000);
  const lagsBySeq = new Map<number, number>();
  let [requests, isRepaired] = [0, false];
  const server = createServer(async (request, response) => {
    const batch = (await json(request).catch(() => undefined)) as Payload | undefined;
    const entries = batch?.data.events?.map(({ data }) => data) ?? [];
    await sleep(RECEIVER_MS);
    requests++;
    const isRefused = !isRepaired && entries.some(({ event }) => event?.text === "poison");
    for (const { fromSeq, event } of isRefused ? [] : entries)
      lagsBySeq.set(Number(fromSeq), Date.now() - Number(event?.text));
    response.writeHead(isRefused ? 400 : 204).end();
  });
  const cluster = await Cluster.up({ brokers: 3, flags: ["--no-search"] });
  try {
    const url = `http://127.0.0.1:${await listen(server.unref())}/`;
    const added = await cluster.run("admin", "webhook", "add", url, "--type=message.*", "--max-batch=200", "--json");
    await cluster.run("conversation", "create", "--id=busy", "--user=ann");
    await cluster.send("ann", "busy", ["poison", "passes"]);
    await expect.poll(() => lagsBySeq.size).toBe(1);
    lagsBySeq.clear();
    requests = 0;
    await load(cluster);
    await expect.poll(() => lagsBySeq.size).toBe(RATE * SECONDS);
    const [seqs, lags] = [[...lagsBySeq.keys()], [...lagsBySeq.values()]];
    expect(seqs).toEqual([...seqs].sort((a, b) => a - b));
    const lastMs = lags.at(-1);
    lags.sort((a, b) => a - b);
    const [p50, p99] = [0.5, 0.99].map((share) => lags[Math.floor(lags.length * share)]);
    console.log(`${lags.length} events in ${requests} requests; lag p50 ${p50} ms, p99 ${p99} ms, last ${lastMs} ms`);
    if (process.env.STENTOR_FIGURES) expect(Math.max(p50 ?? 0, lastMs ?? 0)).toBeLessThan(2_000);

    await cluster.run("cluster", "kill", "gateway-1");
    isRepaired = true;
    await cluster.run("cluster", "start", "gateway-1");
    await cluster.run("admin", "webhook", "update", JSON.parse(added).id, "--resume");
    await expect.poll(() => lagsBySeq.size).toBe(RATE * SECONDS + 1);
  } finally {
    await cluster.down();
  }
});
