// Measures the brokers' CPU per send with the feed off, with an idle consumer group, and with a consumer that reads.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { STENTOR, until } from "../../web/tests/support/cluster.ts";
import { total } from "./faults.mjs";

const MODES = ["off", "idle group", "reading consumer"];

function median(values) {
  const sorted = values.toSorted((a, b) => a - b);
  return (sorted[(sorted.length - 1) >> 1] + sorted[sorted.length >> 1]) / 2;
}

/** The CPU time of all nodes of a role so far, in µs. */
function cpuUs(cluster, role) {
  const ticks = cluster.nodes(role).flatMap(({ pid }) => readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1).split(" ").slice(11, 13));
  return ticks.reduce((sum, count) => sum + Number(count) * 10_000, 0);
}

/** One run of `stentor bench send`. Returns µs per send, of all brokers and of the gateway. */
async function measure(cluster, mode, { cpuRate, seconds }) {
  const lag = async () => (await cluster.rows("admin", "feed", "list"))[0]?.lag_entries;
  if (mode !== "off") await cluster.run("admin", "feed", "create", "cost");
  const reader = mode === "reading consumer" ? cluster.start("reader", "sh", ["-c", 'exec "$0" admin feed tail cost >/dev/null', STENTOR]) : undefined;
  const counters = async () => [await total(cluster, "gateway", "stentor_gateway_sends_total"), cpuUs(cluster, "broker"), cpuUs(cluster, "gateway")];
  const before = await counters();
  await cluster.run("bench", "send", "--rate", cpuRate, "--seconds", seconds, "--warm-up", 1, "--repeats", 1, "--json");
  if (reader) await until("the consumer has read everything", async () => (await lag()) === 0, 250);
  const [sends, brokers, gateway] = (await counters()).map((value, at) => value - before[at]);
  if (mode === "off") assert.equal(await lag(), undefined, "the app has no consumer");
  if (mode === "idle group") assert((await lag()) >= sends, "the feed has every send");
  if (reader?.kill("SIGTERM")) await once(reader, "exit");
  await cluster.run("admin", "feed", "delete", "cost");
  return { brokers: brokers / sends, gateway: gateway / sends };
}

export async function cpu(cluster, options) {
  await cluster.run("cluster", "up", "--no-search");
  await measure(cluster, "off", options);
  const runs = new Map(MODES.map((mode) => [mode, []]));
  for (let round = 0; round < options.rounds; round += 1) {
    // The order rotates, since the cluster's data grows.
    for (const mode of MODES.map((_, at) => MODES[(at + round) % MODES.length])) {
      runs.get(mode).push(await measure(cluster, mode, options));
    }
  }
  console.log(`CPU per send at ${options.cpuRate} sends/s, medians of ${options.rounds} runs of ${options.seconds} s:`);
  const of = (mode, role) => runs.get(mode).map((run) => run[role]);
  const percent = (mode) => (median(of(mode, "brokers")) / median(of("off", "brokers")) - 1) * 100;
  for (const mode of MODES) {
    const [brokers, change] = [of(mode, "brokers"), mode === "off" ? "" : `, ${percent(mode).toFixed(1)} % against off`];
    const range = `${Math.min(...brokers).toFixed(2)} to ${Math.max(...brokers).toFixed(2)}`;
    console.log(`  ${mode}: brokers ${median(brokers).toFixed(2)} µs (${range})${change}; gateway ${median(of(mode, "gateway")).toFixed(2)} µs`);
  }
  assert(percent("idle group") <= options.maxPercent, `the feed costs more than ${options.maxPercent} % of the brokers' CPU per send`);
}
