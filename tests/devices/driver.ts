// The TypeScript SDK in Node, behind the commands of conftest.py.

import { openAsBlob, readFileSync, renameSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import * as sdk from "@stentor/client";

type Values = (string | bigint | number | boolean)[];
type Commands = Record<string, (...words: string[]) => unknown>;

/** What an app in Node has instead of IndexedDB. */
function fileStore(path: string): sdk.Store {
  let values = new Map<string, string>();
  return {
    async load() {
      values = new Map(JSON.parse(await readFile(path, "utf8").catch(() => "[]")));
      return new Map(values);
    },
    async save(changes) {
      for (const [key, value] of changes) value === undefined ? values.delete(key) : values.set(key, value);
      writeFileSync(`${path}.new`, JSON.stringify([...values]));
      renameSync(`${path}.new`, path);
    },
  };
}

function connect(folder: string, gateway: string, user: string): sdk.Client {
  return new sdk.Client({
    url: `https://${gateway}`,
    ca: readFileSync("ca.pem", "utf8"),
    token: () => readFile(`${folder}/token`, "utf8"),
    identity: { app: "demo", user, device: "phone" },
    store: fileStore(`${folder}/store`),
    encryption: { store: new sdk.FileRowStore(`${folder}/keys`) },
    outbox: sdk.outbox(),
    skipHistory: true,
    maxBacklog: 200,
  });
}

function logOf(client: sdk.Client): string[] {
  const log: string[] = [];
  let wasOnline = false;
  client.on("message", (event) => log.push(`message ${sdk.text(event)}`));
  client.on("status", (status) => {
    const isOnline = status.state === "online";
    if (isOnline !== wasOnline) log.push(isOnline ? "online" : "offline");
    if (isOnline && status.upToDate) log.push("up-to-date");
    wasOnline = isOnline;
  });
  return log;
}

/** A store loads only while it has a subscriber. */
function snapshot<Value>(store: sdk.ReadableStore<Value>): Value {
  store.subscribe(ignore);
  return store.getSnapshot();
}

function ignore(): void {}

const lineOf = (event: sdk.Event): string => [sdk.text(event), ...event.reactions.map((it) => it.reaction)].join(" ");

function commandsOf(client: sdk.Client): Commands {
  const [log, stores, answers] = [logOf(client), new sdk.Stores(client), new sdk.GrowingAnswers(client)];
  const { edit, react, delete: remove } = stores.outgoing;
  let timeline: sdk.Timeline | undefined;
  return {
    close: () => client.close(),
    reconnect: () => client.reconnect(),
    pause: () => client.setPaused(true),
    resume: () => client.setPaused(false),
    log: () => log,
    send: async (id, text) => [(await client.send(id, text)).seq],
    reply: async (id, root, text) => [(await client.send(id, sdk.inThread(BigInt(root), { text }))).seq],
    async enqueue(id, text, path) {
      client.send(id, text, path ? [{ content: await openAsBlob(path), name: "file" }] : []).catch(ignore);
    },
    edit: (conversation, seq, text) => void edit({ conversation, seq: BigInt(seq), text }).catch(ignore),
    delete: (conversation, seq) => void remove({ conversation, seq: BigInt(seq) }).catch(ignore),
    react: (conversation, seq, reaction) => void react({ conversation, seq: BigInt(seq), reaction }).catch(ignore),
    pending: () => [client.pending.length],
    read: (id, seq) => client.read(id, BigInt(seq)),
    inbox: () =>
      snapshot(stores.inbox.list("all")).items.map(
        ({ id, unread, lastMessage }) => `${id} ${unread} ${lastMessage ? sdk.text(lastMessage) : ""}`,
      ),
    show(id, thread) {
      timeline = new sdk.Timeline(
        client,
        id,
        thread ? { thread: BigInt(thread) } : { withoutThreadReplies: true, shortenRuns: true },
      );
    },
    async watch(id) {
      timeline = await sdk.LiveRoom.open(client, id);
    },
    older: () => timeline?.older(),
    shown: () => timeline?.events.filter(sdk.isMessage).map(lineOf),
    async download(id, file, path) {
      writeFileSync(path, new Uint8Array(await (await sdk.downloadFile(client, id, file)).arrayBuffer()));
    },
    profile: async (user) => (await client.getProfiles({ users: [user] })).profiles.map((it) => it.profile?.name),
    search: async (query) => (await client.search({ query })).hits.map(({ event }) => event && sdk.text(event)),
    approved: async () => [(await sdk.keysOf(client).getStatus()).approved],
    encrypt: async (user) => [await client.direct(user, { encrypted: true })],
    answers: (id) => snapshot(answers.of(id)).map(({ text }) => text),
  };
}

let commands: Commands = {};

async function run([name = "", ...words]: string[]): Promise<Values> {
  if (name === "open") {
    await commands.close?.();
    commands = commandsOf(connect(...(words as [string, string, string])));
    return [];
  }
  const command = commands[name];
  if (!command) throw new Error(`no command ${name}`);
  return ((await command(...words)) ?? []) as Values;
}

for await (const line of createInterface(process.stdin)) {
  try {
    console.log(["ok", ...(await run(line.split("\t")))].join("\t"));
  } catch (error) {
    if (!(error instanceof sdk.StentorError)) throw error;
    console.log(`error\t${error.reason}`);
  }
}
process.exit();
