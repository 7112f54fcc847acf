// The SDK loads what a screen shows: on a new device, in pages, and of a growing answer.

import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "@playwright/test";
import * as sdk from "../../clients/web/src/node.js";
import { BotWorld } from "./support/bot-world.js";
import { FIGURES, figure, numbered } from "./support/chat.js";
import type { Cluster } from "./support/cluster.js";
import { setPolicy, test } from "./support/encrypted.js";
import { Wire } from "./support/wire.js";

const { GROUP } = sdk.ConversationKind;
const PLAIN = { encryption: false };
const noise = (length: number): string => randomBytes(length).toString("base64").slice(0, length);

test.use({ size: { brokers: 1 } });

/** Subscribes, and returns the store's `getSnapshot` once it has loaded. */
function loaded<Snapshot extends { isLoaded: boolean }>(store: sdk.ReadableStore<Snapshot>): Promise<() => Snapshot> {
  return new Promise((resolve) => store.subscribe(() => store.getSnapshot().isLoaded && resolve(store.getSnapshot)));
}

/** Groups of `reader` with `count` messages of 200 bytes each. */
async function fill(cluster: Cluster, reader: string, groups: number, count: number): Promise<void> {
  for (let at = 0; at < groups; at++) {
    const conversation = `${reader}-${at}`;
    const details = { title: conversation, fields: { status: "open" } };
    await cluster.call("Conversations/Create", {
      conversation,
      kind: GROUP,
      participants: [reader, "writer"],
      details,
      historyFull: true,
    });
    for (let left = count; left > 0; left -= 500) {
      const sends = Array.from({ length: Math.min(left, 500) }, () => ({
        sender: "writer",
        message: { conversation, text: noise(200) },
      }));
      expect(await cluster.call("Messages/SendBatch", { sends })).not.toHaveProperty("refused");
    }
  }
}

test("a new device loads the inbox, counts and receipts without the history, and then misses nothing", async ({
  cluster,
  device,
}) => {
  await fill(cluster, "nia", 2, 300);
  const [wire, writer] = [await Wire.open(cluster), await device("writer", { ...PLAIN, onlySubscribed: true })];
  const client = new sdk.Client({ url: wire.url, token: await cluster.token("nia"), skipHistory: true });
  const got: string[] = [];
  client.on("message", (event) => got.push(sdk.text(event)));
  const inbox = await loaded(new sdk.Stores(client, { withFields: true }).inbox.list());
  expect(inbox().items.map(({ unread, conversation }) => [unread, conversation.details?.fields.status])).toEqual([
    [300, "open"],
    [300, "open"],
  ]);
  const { conversation, head } = (inbox().items[0] as sdk.InboxItem).conversation;
  const positions = async () => (await writer.listParticipants({ conversation })).participants;
  await expect.poll(positions).toContainEqual(expect.objectContaining({ user: "nia", delivered: head }));
  await expect.poll(() => client.status).toMatchObject({ upToDate: true });
  expect(wire.bytes).toBeLessThan(10_000);

  wire.cut(true);
  await writer.send(conversation, "missed");
  await writer.send(await writer.direct("nia"), "in a new conversation");
  wire.cut(false);
  await expect.poll(() => got.toSorted()).toEqual(["in a new conversation", "missed"]);
  await client.close();
});

test("a conversation opens with its messages after reactions, joins and replies in a thread", async ({
  cluster,
  device,
}) => {
  const [ann, conversation] = [await device("ann", PLAIN), "busy"];
  await ann.create({ conversation, kind: GROUP, participants: ["bob"] });
  const seqs = await Promise.all(numbered("said", 3).map(async (words) => (await ann.send(conversation, words)).seq));
  const seq = seqs[2] as bigint;
  await Promise.all(numbered("", 40).map((reaction, at) => ann.react({ conversation, seq: seqs[at % 3], reaction })));
  await Promise.all(numbered("u", 40).map((user) => ann.addParticipant({ conversation, user: user.replace(" ", "") })));
  await Promise.all(numbered("reply", 150).map(() => ann.send(conversation, sdk.inThread(seq, { text: noise(100) }))));
  const wire = await Wire.open(cluster);
  const bob = await device("bob", { ...PLAIN, url: wire.url, onlySubscribed: true });
  const open = async (options: sdk.TimelineOptions) => {
    const [before, timeline] = [wire.bytes, new sdk.Timeline(bob, conversation, { ...options, shortenRuns: true })];
    await new Promise<void>((resolve) => timeline.on("change", resolve));
    expect(timeline.events.filter(sdk.isMessage).map(sdk.text)).toEqual(numbered("said", 3));
    expect(timeline.find(seq)).toMatchObject({ replies: 150, reactions: { length: 13 } });
    const bytes = wire.bytes - before;
    await expect.poll(() => timeline.hiddenReplies.get(seq)?.length).toBe(20);
    timeline.close();
    return { bytes, others: timeline.events.length - 3 };
  };
  const filteredHere = await open({ hides: sdk.isThreadOnly });
  const filtered = await open({ withoutThreadReplies: true });
  const onlyMessages = await open({ withoutThreadReplies: true, messagesOnly: true });
  expect([filtered.others >= 20, onlyMessages.others]).toEqual([true, 0]);
  expect(filtered.bytes).toBeLessThan(filteredHere.bytes / 3);
  expect(onlyMessages.bytes).toBeLessThan(filtered.bytes / 2);
});

for (const encrypted of [false, true]) {
  test(`a conversation opens with its messages after 200 ${encrypted ? "encrypted reactions" : "joins"}`, async ({
    cluster,
    device,
  }) => {
    await setPolicy(cluster, "allow");
    const [ann, conversation] = [await device(`amy-${encrypted}`), `crowded-${encrypted}`];
    await ann.create({ conversation, kind: GROUP, encrypted });
    const sent = await Promise.all(numbered("said", 3).map((words) => ann.send(conversation, words)));
    const follow = (_: unknown, at: number): Promise<unknown> =>
      encrypted
        ? ann.react({ conversation, seq: sent[at % 3]?.seq, reaction: "👍", remove: at % 6 > 2 })
        : ann.addParticipant({ conversation, user: `u${at}` });
    await Promise.all(Array.from({ length: 200 }, follow));
    for (const options of [{ shortenRuns: true }, { messagesOnly: true }]) {
      const snapshot = await loaded(new sdk.Stores(ann).messages(conversation, options));
      expect(snapshot().events.filter(sdk.isMessage).map(sdk.text)).toEqual(numbered("said", 3));
    }
  });
}

test("a reader who comes late catches up with an appended answer", async ({ cluster, device, visit }) => {
  const { call } = await new BotWorld(cluster).bot("sage");
  const first = await device("lea", PLAIN);
  const conversation = await first.direct("sage");
  let text = "";
  const append = async (part: string): Promise<void> => {
    const offset = Buffer.byteLength(text);
    text += part;
    expect(await call("Bots/AppendText", { conversation, stream: "s", offset, text: part })).toEqual({
      length: Buffer.byteLength(text),
    });
  };
  for (let at = 0; at < 3; at++) await append("Grüße 🌍 ".repeat(1_000));
  const [late, tab] = [await device("lea", { ...PLAIN, device: "late" }), await visit("lea", { more: "with=sage" })];
  const answers = new sdk.GrowingAnswers(late).of(conversation);
  answers.subscribe(() => {});
  await expect(async () => {
    await append("more");
    await expect.poll(answers.getSnapshot, { timeout: 2_000 }).toEqual([{ bot: "sage", stream: "s", text }]);
    await expect(tab.list.locator(".streaming .text")).toHaveText(text, { timeout: 2_000 });
  }).toPass({ timeout: 60_000 });
  await call("Messages/Send", { conversation, text: "done", fields: { "stentor.stream": "s" } });
  await expect.poll(answers.getSnapshot).toEqual([]);
  await expect(tab.texts).toHaveText(["done"]);
});

test("the receipt of a new device does not pass a skipped message that it cannot decrypt", async ({
  cluster,
  device,
}) => {
  await setPolicy(cluster, "allow");
  const [sam, conversation] = [await device("sam"), "sealed"];
  await sam.create({ conversation, kind: GROUP, participants: ["uma"] });
  await sam.enableEncryption({ conversation });
  const { seq } = await sam.send(conversation, "secret");
  // The sender must not be there to send it again.
  await sam.close();
  const observer = await device("sam", { ...PLAIN, device: "observer", onlySubscribed: true });
  // With this delay, the receipt would be ahead of the device's own search for such messages.
  const uma = await device("uma", { skipHistory: true, url: (await Wire.open(cluster, 200)).url });
  await new Promise((resolve) => uma.on("skipped", resolve));
  await uma.close();
  const position = async () =>
    (await observer.listParticipants({ conversation })).participants.find(({ user }) => user === "uma");
  await expect.poll(position).toMatchObject({ waiting: [{ to: seq }], delivered: seq - 1n });
});

test.describe("figures", { tag: "@soak" }, () => {
  test.skip(!FIGURES, "a measurement that needs a quiet machine");

  test("the first inbox of a new device at 150 ms, with 1 and 100 times the history", async ({ cluster }) => {
    const measure = async (user: string, skipHistory: boolean, run: number) => {
      const [wire, token] = [await Wire.open(cluster, 150), await cluster.token(user, `new-${skipHistory}-${run}`)];
      const [url, ca, since] = [
        wire.url.replace("http", "https"),
        readFileSync(cluster.file.ca, "utf8"),
        performance.now(),
      ];
      const client = new sdk.Client({ url, ca, token, skipHistory });
      const inbox = await loaded(new sdk.Stores(client).inbox.list());
      const first = { ms: performance.now() - since, bytes: wire.bytes };
      expect(inbox().items).toHaveLength(20);
      await expect.poll(() => client.status, { timeout: 120_000 }).toMatchObject({ upToDate: true });
      // The inbox is read again when the session is up to date.
      await client.countUnread({});
      await client.close();
      return { ...first, total: wire.bytes };
    };
    const median = async (user: string, messages: number) => {
      await fill(cluster, user, 20, messages);
      const runs = [await measure(user, true, 0), await measure(user, true, 1), await measure(user, true, 2)];
      const middle = runs.sort((a, b) => a.ms - b.ms)[1] as (typeof runs)[0];
      figure(
        `first inbox with ${20 * messages} messages: ${middle.bytes} bytes, ${middle.total} until up to date`,
        middle.ms,
        2_000,
      );
      return middle;
    };
    const [small, large] = [await median("few", 10), await median("all", 1_000)];
    for (const key of ["ms", "bytes", "total"] as const) expect.soft(large[key], key).toBeLessThan(2 * small[key]);
    const { ms, bytes, total } = await measure("all", false, 0);
    figure(`the same without skipHistory: ${bytes} bytes, ${total} until up to date`, ms, Infinity);
  });

  for (const partBytes of [60, 200]) {
    test(`the cost of an answer of 60 kB in parts of ${partBytes} bytes`, async ({ cluster, device }) => {
      const [bot, wire] = [`aide${partBytes}`, await Wire.open(cluster)];
      const [{ call }, client] = [
        await new BotWorld(cluster).bot(bot),
        await device("ann", { ...PLAIN, url: wire.url }),
      ];
      const [conversation, text] = [await client.direct(bot), noise(60_000)];
      const answers = new sdk.GrowingAnswers(client).of(conversation);
      answers.subscribe(() => {});
      await client.send(conversation, "a question");
      const before = wire.bytes;
      for (let offset = 0; offset < text.length; offset += partBytes) {
        const part = { conversation, stream: "a", offset, text: text.slice(offset, offset + partBytes) };
        // The pace of a model, which is below the rate of signals.
        const [response] = await Promise.all([call("Bots/AppendText", part), sleep(50)]);
        expect(response).toEqual({ length: offset + partBytes });
      }
      await expect.poll(() => answers.getSnapshot()[0]?.text).toBe(text);
      const streamed = wire.bytes - before;
      await call("Messages/Send", { conversation, text, fields: { "stentor.stream": "a" } });
      await expect.poll(answers.getSnapshot).toEqual([]);
      console.log(
        `figure: parts of ${partBytes} bytes: ${streamed} bytes, ${wire.bytes - before} with the final message`,
      );
      expect(streamed).toBeLessThan(3 * text.length);
      if (partBytes >= 200) expect(wire.bytes - before).toBeLessThan(3 * text.length);
    });
  }
});
