// Runs the Kafka sink against a real broker on loopback: a missing topic, order and partitions, size limits, an outage with
// splits, TLS, SASL, client certificates, compression, a leader change and a quota. `make release-check ONLY=kafka-test` runs it.

import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { Cluster, exitOnSignals, STENTOR } from "../../web/tests/support/cluster.ts";

const cluster = new Cluster();
const [dir, kafkaDir] = [cluster.dir, join(cluster.dir, "kafka")];

function run(program, words, input) {
  return execFileSync(program, words, { input, encoding: "utf8", stdio: "pipe", maxBuffer: 64 << 20 }).trim();
}

const stentor = (words, input) => run(STENTOR, [...words, "--dir", dir], input);
const kafka = (verb, ...words) => run("tests/servers/kafka.sh", [verb, kafkaDir, ...words]);
const send = (conversation, lines) => stentor(["send", conversation, "--stdin", "--user=ann"], lines.join("\n"));
const setSink = (...options) => stentor(["admin", "kafka", "set", "--type=message.*", ...options]);
const status = () => JSON.parse(stentor(["admin", "kafka", "show", "--json"])).status;

async function until(what, condition) {
  const deadline = Date.now() + 120_000;
  while (!condition(status())) {
    assert(Date.now() < deadline, `never: ${what}: ${JSON.stringify(status())}`);
    await sleep(200);
  }
}

const caughtUp = () => until("the sink catches up", (it) => !it.unread_entries && !it.failing_conversations);

/** The records of a topic, without repeats. */
function records(topic) {
  const all = kafka("print", topic).split("\n").filter(Boolean).map((line) => {
    const [partition, headers, key, value] = line.split("\t");
    const named = Object.fromEntries(headers.split(",").map((header) => header.split(/:(.*)/)));
    return { partition, headers: named, key, ...JSON.parse(value) };
  });
  return all.filter((record, at) => all.findIndex((other) => other.headers.id === record.headers.id) === at);
}

const texts = (all, name) => all.filter(({ key }) => key === `demo/${name}`).map(({ data }) => data.event.text);

async function missingTopicAndOrder(address) {
  setSink(`--brokers=${address}`, "--topic=chat", "--with-text");
  const [names, lines] = [["a", "bb", "ccc", "dddd", "茶"], Array.from({ length: 100 }, (_, n) => `三 ${n}`)];
  for (const name of names) {
    stentor(["conversation", "create", `--id=${name}`, "--user=ann"]);
    send(name, lines);
  }
  await until("the missing topic is reported", (it) => it.last_error.includes("does not exist") && it.unread_entries > 0);
  kafka("create", "chat", "7", "max.message.bytes=8000");
  send("a", ["x".repeat(9_000), "after"]);
  await caughtUp();
  const all = records("chat");
  for (const name of names.slice(1)) assert.deepEqual(texts(all, name), lines);
  assert.deepEqual(texts(all, "a"), [...lines, undefined, "after"]);
  assert.equal(all.filter(({ headers }) => headers.truncated).length, 1);
  assert(all.every(({ headers, type, data }) => headers.id === data.id && headers.type === type));

  // Kafka's own producer must choose the same partitions.
  kafka("create", "reference", "7");
  const java = ["-cp", `${run("tests/servers/kafka.sh", ["install"])}/*`, "-Dfile.encoding=UTF-8", "org.apache.kafka.tools.ConsoleProducer"];
  const options = ["--bootstrap-server", address, "--topic", "reference", "--reader-property", "parse.key=true"];
  run("java", [...java, ...options], names.map((name) => `demo/${name}\t{}\n`).join(""));
  const reference = kafka("print", "reference").split("\n").map((line) => line.split("\t"));
  assert.deepEqual(new Set(all.map((it) => `${it.key} ${it.partition}`)), new Set(reference.map((it) => `${it[2]} ${it[0]}`)));
}

async function outage() {
  kafka("stop");
  const { seq } = JSON.parse(stentor(["send", "bb", "regret", "--user=ann", "--json"]));
  await until("the outage is reported", (it) => it.failing_conversations > 0);
  stentor(["message", "delete", "bb", String(seq), "--user=ann"]);
  send("bb", ["still here"]);
  const deletedMs = Date.now();
  await until("an attempt after the deletion", (it) => it.last_error_ms > deletedMs);
  const waiting = Array.from({ length: 12 }, (_, n) => `split-${n}`);
  for (const name of waiting) {
    stentor(["conversation", "create", `--id=${name}`, "--user=ann"]);
    send(name, ["before"]);
  }
  for (const shard of ["1", "2", "3", "4"]) stentor(["admin", "split", shard]);
  for (const name of waiting) send(name, ["after"]);
  kafka("start");
  await caughtUp();
  const all = records("chat");
  assert.deepEqual(texts(all, "bb").slice(100), [undefined, undefined, "still here"]);
  for (const name of waiting) assert.deepEqual(texts(all, name), ["before", "after"], name);
}

async function tlsAndSasl() {
  const [address, file] = [readFileSync(join(kafkaDir, "secure"), "utf8").trim(), join(dir, "password")];
  const sink = (sasl) => {
    setSink(`--brokers=${address}`, "--topic=secure", "--tls", `--sasl=${sasl}`, "--username=stentor", `--password-file=${file}`);
  };
  const fails = async (what, pattern) => until(what, (it) => it.failing_conversations && pattern.test(it.last_error));
  kafka("create", "secure", "1");
  writeFileSync(file, "wrong\n");
  sink("plain");
  await sleep(5_000); // the documented time in which workers follow a change
  send("a", ["first"]);
  await fails("an unknown authority is refused", /certificate/i);
  stentor(["cluster", "stop", "gateway-1"]);
  appendFileSync(join(dir, "config", "gateway-1.toml"), `\n[outbound]\nca = "${join(kafkaDir, "ca.pem")}"\n`);
  stentor(["cluster", "start", "gateway-1"]);
  await fails("a wrong password is refused", /sasl|authentication/i);
  writeFileSync(file, "stentor-secret\n");
  for (const sasl of ["plain", "scram-sha-256", "scram-sha-512"]) {
    sink(sasl);
    send("a", [sasl]);
    await caughtUp();
  }
  assert.deepEqual(texts(records("secure"), "a"), Array(4).fill(undefined), "text is opt-in");
  assert(!stentor(["admin", "kafka", "show", "--json"]).includes("stentor-secret"));
}

/** Needs the authority that `tlsAndSasl` has configured. */
async function clientCertificate() {
  const file = (name) => join(kafkaDir, name);
  const sink = [`--brokers=${readFileSync(file("mutual"), "utf8").trim()}`, "--topic=mutual", "--tls", "--with-text"];
  const key = `--client-key=${file("client.key")}`;
  setSink(...sink);
  kafka("create", "mutual", "1");
  send("a", ["known"]);
  await until("a missing certificate is reported", (it) => it.failing_conversations > 0);
  assert.throws(() => setSink(...sink, `--client-cert=${file("ca.pem")}`, key), /does not belong/);
  setSink(...sink, `--client-cert=${file("client.pem")}`, key);
  await caughtUp();
  assert.deepEqual(texts(records("mutual"), "a"), ["known"]);
  assert.equal((await cluster.call("Admin/GetKafkaSink", {})).sink.clientKey, undefined);
}

async function compression(address) {
  const lines = Array.from({ length: 100 }, (_, n) => `${n} ${"tea ".repeat(500)}.`);
  for (const [index, codec] of ["gzip", "snappy", "lz4", "zstd"].entries()) {
    setSink(`--brokers=${address}`, `--topic=${codec}`, "--with-text", `--compression=${codec}`);
    kafka("create", codec, "1");
    send("a", lines);
    await caughtUp();
    assert.deepEqual(texts(records(codec), "a"), lines);
    const log = readFileSync(join(kafkaDir, "data", `${codec}-0`, `${"0".repeat(20)}.log`));
    assert.equal(log.readInt16BE(21) & 7, index + 1, "the attributes of the first batch name the codec");
  }
}

async function oldTimestamp(address) {
  setSink(`--brokers=${address}`, "--topic=recent", "--with-text");
  await sleep(5_000); // workers follow the change
  send("a", ["old"]);
  const sentMs = Date.now();
  await until("the message is too old", (it) => it.last_error_ms > sentMs + 3_000);
  kafka("create", "recent", "1", "message.timestamp.before.max.ms=3000");
  await caughtUp();
  assert.deepEqual(texts(records("recent"), "a"), ["old"]);
}

/** The leader is the only bootstrap address, and shuts down during traffic. */
async function leaderChange() {
  const second = (verb, ...words) => promisify(execFile)("tests/servers/kafka.sh", [verb, join(dir, "second"), ...words]);
  cluster.cleanups.push(() => second("stop"));
  const { stdout: address } = await second("join", kafkaDir);
  setSink(`--brokers=${address.trim()}`, "--topic=moving", "--with-text");
  kafka("replicated", "moving");
  const lines = [];
  const sendNext = () => {
    lines.push(`line ${lines.length}`);
    send("a", lines.slice(-1));
  };
  sendNext();
  await caughtUp();
  const stopped = second("stop");
  while (!(await Promise.race([stopped, sleep(100)]))) sendNext();
  sendNext();
  await caughtUp();
  assert.deepEqual(texts(records("moving"), "a"), lines);
}

async function quota(address) {
  const [names, lines] = [["a", "bb", "ccc", "dddd"], Array.from({ length: 500 }, (_, n) => `${n} ${"x".repeat(200)}`)];
  setSink(`--brokers=${address}`, "--topic=limited", "--with-text");
  kafka("create", "limited", "4");
  kafka("quota", "20000");
  const began = Date.now();
  for (const name of names) send(name, lines);
  await caughtUp();
  const seconds = Math.round((Date.now() - began) / 1_000);
  const [all, stored] = [records("limited"), kafka("print", "limited").split("\n").length];
  const [throttled] = await cluster.metric("gateway-1", "stentor_worker_kafka_throttled_total");
  console.log(`20,000 bytes/s: ${all.length} messages, ${stored} records, ${throttled} throttled responses, ${seconds} s`);
  for (const name of names) assert.deepEqual(texts(all, name), lines);
  assert(throttled > 0, "the quota took effect");
  assert(stored < all.length * 1.01, "under 1 % duplicates");
}

exitOnSignals();
cluster.cleanups.push(() => kafka("stop"));
try {
  const address = kafka("start");
  await cluster.up();
  for (const check of [missingTopicAndOrder, outage, tlsAndSasl, clientCertificate, compression, oldTimestamp, leaderChange, quota]) {
    await check(address);
    console.log(`check Kafka: ${check.name} ... ok`);
  }
} finally {
  await cluster.down();
}
