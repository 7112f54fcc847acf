// The Kafka sink against a mock broker that misbehaves. tests/kafka/check.mjs uses a real one.

import { test as base, expect } from "@playwright/test";
import { Cluster, until } from "./support/cluster.js";
import { MockKafka } from "./support/peers/kafka.js";
import { Relay } from "./support/peers/relay.js";
import { survivesItsPeer } from "./support/peers/table.js";

const NOT_ENOUGH_REPLICAS = 19;

const create = (cluster: Cluster, id: string) => cluster.run("conversation", "create", `--id=${id}`, "--user=ann");

const test = base.extend<{ cluster: Cluster }>({
  // biome-ignore lint/correctness/noEmptyPattern: Playwright requires the pattern
  cluster: async ({}, use) => {
    const cluster = await Cluster.up({ shards: 1 });
    await use(cluster);
    await cluster.down();
  },
});

survivesItsPeer("Kafka", async (cluster) => {
  const peer = await MockKafka.start(await cluster.up());
  await create(cluster, "a");
  return { peer, submit: (item) => cluster.send("ann", "a", [item]), arrived: (item) => peer.texts.includes(item) };
});

test("Kafka gets each record once despite a silent broker, a quota and an invalid record", async ({ cluster }) => {
  const silent = await Relay.start();
  silent.mode = "silent";
  cluster.cleanups.push(() => silent.stop());
  const kafka = await MockKafka.start(cluster, `127.0.0.1:${silent.port}`);
  silent.target = kafka.relay.target;
  kafka.throttleMs = 300;
  kafka.refuse("invalid");
  await create(cluster, "a");
  await cluster.send("ann", "a", ["first", "invalid", "last"]);
  await until("the last record", () => kafka.texts.includes("last"));
  expect(kafka.texts).toEqual(["first", "last"]);
  const [first = 0, last = 0] = kafka.stored.map((record) => record.atMs);
  expect(last - first).toBeGreaterThanOrEqual(kafka.throttleMs);
  expect(silent.hits).toBeGreaterThan(0);
  expect(await cluster.metric("gateway-1", "stentor_worker_kafka_truncated_total")).toEqual([1]);
  expect(await cluster.metric("gateway-1", "stentor_worker_kafka_failures_total")).toEqual([0]);
});

test("failing Kafka partitions block no other, also after a restart and a split", async ({ cluster }) => {
  const kafka = await MockKafka.start(cluster);
  const ids = [..."abcdefgh"];
  const textsIn = (partition: number) => kafka.stored.filter((it) => it.partition === partition).map((it) => it.text);
  await Promise.all(ids.map((id) => create(cluster, id).then(() => cluster.send("ann", id, [id]))));
  await until("the first records", () => kafka.stored.length === ids.length);
  const [failing = "", hanging = "", healthy = ""] = [0, 1, 2].map((partition) => textsIn(partition)[0]);
  kafka.stored.length = 0;

  kafka.faults.set(0, NOT_ENOUGH_REPLICAS).set(1, "hang");
  // More than one read of the feed.
  const lines = Array.from({ length: 200 }, (_, n) => `line ${n}`);
  for (const id of [failing, hanging, healthy]) await cluster.send("ann", id, lines);
  await expect.poll(() => textsIn(2), { timeout: 10_000 }).toEqual(lines);
  await cluster.run("cluster", "stop", "gateway-1");
  expect(await cluster.run("admin", "kafka", "show", "--json")).toContain("partition 0: NotEnoughReplicas");

  kafka.faults.delete(1);
  await cluster.run("admin", "split", "1");
  await cluster.run("cluster", "start", "gateway-1");
  await until("the hanging partition catches up", () => textsIn(1).length >= lines.length);
  kafka.faults.clear();
  await until("the failing partition catches up", () => textsIn(0).length >= lines.length);
  expect([0, 1, 2].map(textsIn)).toEqual([lines, lines, lines]);
});

test("the Kafka sink follows leader changes, past stale metadata and a damaged response", async ({ cluster }) => {
  const first = await MockKafka.start(cluster);
  const [second, third] = [await MockKafka.listen(cluster), await MockKafka.listen(cluster)];
  const all = [first, second, third];
  for (const broker of all) [broker.brokers, broker.leader] = [all, first];
  const arrives = async (text: string, broker: MockKafka): Promise<void> => {
    await cluster.send("ann", "a", [text]);
    await until(text, () => broker.texts.includes(text));
  };
  await create(cluster, "a");
  await arrives("before", first);

  // The only bootstrap broker steps down, and never learns of its successor.
  [first.leader, second.leader, third.leader] = [undefined, second, second];
  await arrives("after a handover", second);

  first.relay.stop();
  [second.isDamaged, second.leader, third.leader] = [true, third, third];
  await arrives("after a failure", third);
  expect(all.map((broker) => broker.texts)).toEqual([["before"], ["after a handover"], ["after a failure"]]);
});
