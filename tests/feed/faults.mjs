// Kills consumers, workers and leaders under load, compares what each receiver has with what senders were promised, and
// then checks that the idle shards park.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Webhook } from "standardwebhooks";
import { run, STENTOR, until } from "../../web/tests/support/cluster.ts";

const CONVERSATIONS = Array.from({ length: 12 }, (_, n) => `room-${n}`);
const PARKED_FOR_MS = 20_000;

/** The sum of a metric over all nodes of a role, and over its labels. */
export async function total(cluster, role, name) {
  const values = (await Promise.all(cluster.nodes(role).map((node) => cluster.metric(node.name, name)))).flat();
  assert(values.length > 0, `no ${role} has the metric ${name}`);
  return values.reduce((sum, value) => sum + value);
}

/** Starts a command. `take` gets each complete JSON line, and `ended` resolves to the exit code after the last. */
function follow(cluster, log, words, take) {
  const child = cluster.start(log, STENTOR, words, { piped: true });
  let rest = "";
  child.stdout.setEncoding("utf8").on("data", (text) => {
    const lines = (rest + text).split("\n");
    rest = lines.pop();
    for (const line of lines) take(JSON.parse(line));
  });
  child.stdin.on("error", () => {});
  child.ended = once(child, "close").then(([code]) => code);
  return child;
}

/** What one receiver has got. An event may come again, but never before one that precedes it. */
class Ledger {
  events = new Map(CONVERSATIONS.map((conversation) => [conversation, []]));
  repeats = 0;
  faults = [];

  constructor(name) {
    this.name = name;
  }

  take({ id, conversation, event }) {
    const [events, seq] = [this.events.get(conversation), Number(event.seq)];
    const [known, fault] = [events[seq - 1], (what) => this.faults.push(`${this.name}: ${conversation} #${seq} ${what}`)];
    if (seq > events.length + 1) fault(`came before #${events.length + 1}`);
    if (known && (known.id !== id || known.text !== event.text)) fault("differs from its first delivery");
    if (known) this.repeats += 1;
    else events[seq - 1] = { id, text: event.text };
  }

  get count() {
    return [...this.events.values()].reduce((sum, events) => sum + events.length, 0);
  }

  missing(acknowledged) {
    return acknowledged.filter(({ conversation, seq, text }) => this.events.get(conversation)[seq - 1]?.text !== text);
  }
}

async function addWebhook(cluster) {
  const ledger = new Ledger("webhook");
  let verifier;
  const server = createServer(async (request, response) => {
    // A killed worker leaves a request unfinished.
    const parts = await request.toArray().catch(() => undefined);
    if (!parts) return;
    try {
      ledger.take(verifier.verify(Buffer.concat(parts).toString(), request.headers).data);
    } catch (error) {
      ledger.faults.push(`webhook: ${error.message}`);
    }
    response.end();
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  cluster.cleanups.push(() => (server.close(), server.closeAllConnections()));
  verifier = new Webhook(await cluster.run("admin", "webhook", "add", `http://127.0.0.1:${server.address().port}/`));
  return ledger;
}

/** Returns the function that reads the topic. */
async function addKafka(cluster) {
  const kafka = (verb, ...args) => run("tests/servers/kafka.sh", [verb, join(cluster.dir, "kafka"), ...args]);
  cluster.cleanups.push(() => kafka("stop").catch(console.error));
  const address = await kafka("start");
  await kafka("create", "chat", 4);
  await cluster.run("admin", "kafka", "set", "--brokers", address, "--topic", "chat", "--with-text");
  return async () => {
    const ledger = new Ledger("Kafka");
    for (const line of (await kafka("print", "chat")).split("\n")) ledger.take(JSON.parse(line.split("\t").at(-1)).data);
    return ledger;
  };
}

/** Processes of `stentor admin feed tail`, which pull by gRPC with the group's token. */
class Group {
  ledger = new Ledger("gRPC consumer");
  #children = [];

  constructor(cluster, token) {
    Object.assign(this, { cluster, token });
  }

  /** Kills all, and starts `parts` new ones. The first calls a gateway, and the others call brokers. */
  async restart(parts) {
    for (const child of this.#children) {
      if (child.exitCode !== null) this.ledger.faults.push(`a consumer has ended by itself; see consumers.log`);
      child.kill("SIGKILL");
    }
    await Promise.all(this.#children.map((child) => child.ended));
    const gateway = this.cluster.nodes("gateway")[parts % 2].quic;
    this.#children = Array.from({ length: parts }, (_, part) => {
      const options = ["--json", "--token", this.token, "--part", part, "--parts", parts, ...(part ? [] : ["--server", gateway])];
      return follow(this.cluster, "consumers", ["admin", "feed", "tail", "check", ...options], (entry) => this.ledger.take(entry));
    });
  }
}

/** Sends at `rate` a second until the returned function is called. That returns the acknowledged messages. */
function startLoad(cluster, rate) {
  const acknowledged = [];
  const senders = CONVERSATIONS.map((conversation) => {
    const take = ({ line, seq }) => seq && acknowledged.push({ conversation, seq, text: `${conversation} line ${line}` });
    return follow(cluster, "senders", ["send", conversation, "--stdin", "--json", "--timeout", 300, "--device", conversation], take);
  });
  const began = Date.now();
  let sent = 0;
  const timer = setInterval(() => {
    for (; sent < ((Date.now() - began) / 1_000) * rate; sent += 1) {
      const at = sent % senders.length;
      senders[at].stdin.write(`${CONVERSATIONS[at]} line ${Math.floor(sent / senders.length) + 1}\n`);
    }
  }, 20);
  cluster.cleanups.push(() => clearInterval(timer));
  return async () => {
    clearInterval(timer);
    for (const sender of senders) sender.stdin.end();
    for (const sender of senders) assert.equal(await sender.ended, 0, "a sender has failed; see senders.log");
    assert.equal(acknowledged.length, sent, "every message is acknowledged");
    return acknowledged;
  };
}

/** Kills a node, and starts it again after the others have taken over or before, in turn. */
async function crash(cluster, name, round) {
  await cluster.run("cluster", "kill", name);
  if (round % 2 === 0) await sleep(6_000);
  await cluster.run("cluster", "start", name);
  return name;
}

export async function faults(cluster, { kills, rate, kafka }) {
  await cluster.run("cluster", "up", "--no-search", "--gateways", 2, "--workers", 2, "--shards", 8);
  const group = new Group(cluster, await cluster.run("admin", "feed", "create", "check"));
  const [webhook, readKafka] = [await addWebhook(cluster), kafka ? await addKafka(cluster) : undefined];
  const live = [group.ledger, webhook];
  for (const id of CONVERSATIONS) await cluster.run("conversation", "create", "--kind", "group", "--id", id);
  await group.restart(2);
  const endLoad = startLoad(cluster, rate);
  const victims = [
    (round) => group.restart(1 + (round % 3)).then(() => `the consumers, now ${1 + (round % 3)}`),
    (round) => crash(cluster, `worker-${1 + (Math.floor(round / 2) % 2)}`, round),
    async (round) => {
      const [{ nodes }] = await cluster.rows("admin", "status");
      return crash(cluster, nodes.reduce((most, node) => (node.leaders > most.leaders ? node : most)).name, round);
    },
  ];
  for (let kill = 0; kill < kills; kill += 1) {
    // Each kill interrupts receivers that are at work.
    const goals = live.map((ledger) => ledger.count + rate);
    await until("the receivers make progress", () => live.every((ledger, at) => ledger.count >= goals[at]));
    console.error(`kill ${kill + 1} of ${kills}: ${await victims[kill % 3](Math.floor(kill / 3))}`);
  }
  const acknowledged = await endLoad();
  let lags;
  const isDone = async () => (lags = await cluster.rows("admin", "feed", "list")).every((it) => it.lag_entries === 0);
  await until(() => `all consumers catch up: ${JSON.stringify(lags)}`, isDone, 1_000);
  // A webhook's position also passes deliveries that wait for a retry.
  await until("the webhook has all events", () => webhook.faults.length > 0 || webhook.missing(acknowledged).length === 0, 1_000);
  await checkParking(cluster, live);
  await group.restart(0);

  const ledgers = [...live, ...(readKafka ? [await readKafka()] : [])];
  for (const ledger of ledgers) {
    const figures = `${ledger.missing(acknowledged).length} missing, ${ledger.faults.length} out of order or wrong, ${ledger.repeats} repeats`;
    console.log(`${ledger.name}: ${acknowledged.length} acknowledged messages, ${kills} kills: ${figures}`);
  }
  if (!readKafka) console.log("Kafka: skipped");
  assert.deepEqual(ledgers.flatMap((ledger) => [...ledger.faults, ...ledger.missing(acknowledged)].slice(0, 10)), []);
  const [{ ok }] = await cluster.rows("admin", "verify");
  assert(ok, "the replicas are equal");
}

/** All data shards stay parked while the consumers wait, and a message then reaches them. */
async function checkParking(cluster, live) {
  const metric = (name) => total(cluster, "broker", `stentor_broker_${name}`);
  // The meta shard never parks.
  const hosted = (await metric("hosted_replicas")) - cluster.nodes("broker").length;
  // Rebalancing after the last kill, and the workers' one look for unused consumers, wake shards for a while.
  let since = Date.now();
  await until("all shards stay parked", async () => {
    if ((await metric("parked_replicas")) < hosted) since = Date.now();
    return Date.now() - since >= PARKED_FOR_MS;
  }, 250);
  const [before, began] = [live.map((ledger) => ledger.count), Date.now()];
  await cluster.run("send", CONVERSATIONS[0], "awake");
  await until("a parked shard's message arrives", () => live.every((ledger, at) => ledger.count > before[at]), 10);
  const parked = `all ${hosted} replicas of data shards stayed parked for ${PARKED_FOR_MS / 1_000} s with consumers attached`;
  console.log(`parking: ${parked}; the next message took ${Date.now() - began} ms, its sender's start included`);
}
