// The cache against a conversation whose pages and stream overtake each other, and its removals and limits.

import "fake-indexeddb/auto";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { afterEach, expect, test, vi } from "vitest";
import { text } from "../content.js";
import { InboxEntrySchema } from "../gen/stentor/v1/api_pb.js";
import { HistoryRequestSchema, type HistoryResponse, HistoryResponseSchema } from "../gen/stentor/v1/client_pb.js";
import {
  ConversationViewSchema,
  type Event,
  EventKind,
  EventSchema,
  HiddenReason,
  Relation,
} from "../gen/stentor/v1/event_pb.js";
import { randomId } from "../numbers.js";
import { Draws } from "../session/backoff.js";
import { Cache } from "./cache.js";
import type { Cached, Limits, Row } from "./conversation.js";
import { result } from "./database.js";
import { readHistory } from "./history.js";
import { hidden } from "./log.js";

const { UNSPECIFIED, EDIT, DELETED, REPLY, REACTION_ADDED } = Relation;
const ANN = { app: "a", user: "ann", device: "d" };
const opened: Cache[] = [];

function event(seq: number | bigint, fields: MessageInitShape<typeof EventSchema> = {}): Event {
  const kind = !fields.relation || fields.relation === REPLY ? EventKind.MESSAGE : EventKind.UNSPECIFIED;
  const content = kind || fields.relation === EDIT ? ({ case: "text", value: `<${seq}>` } as const) : undefined;
  return create(EventSchema, {
    seq: BigInt(seq),
    kind,
    sender: "bob",
    timeMs: BigInt(Date.now()),
    content,
    ...(fields as object),
  });
}

const messages = (from: number, to: number): Event[] =>
  Array.from({ length: to - from + 1 }, (_, at) => event(from + at));
const about = (seq: number, relation: Relation, aboutSeq: number): Event =>
  event(seq, { relation, aboutSeq: BigInt(aboutSeq) });
const pageOf = (events: Event[], head = events.at(-1)?.seq): HistoryResponse =>
  create(HistoryResponseSchema, { events, head });

class Bench {
  readonly errors: unknown[] = [];
  readonly cache: Cache;

  constructor(limits: Partial<Limits> = {}) {
    const listener = { expired() {}, error: (error: unknown) => this.errors.push(error) };
    this.cache = new Cache(
      randomId(),
      ANN,
      { maxEvents: 1_000, maxConversations: 9, maxBytes: 1e6, ...limits },
      listener,
    );
    opened.push(this.cache);
  }

  async change<T>(work: (cached: Cached) => T | Promise<T>, id = "c"): Promise<T | undefined> {
    return (await this.cache.change([id], work))?.[0];
  }

  stream(events: Event[], id = "c"): Promise<unknown> {
    return this.change((cached) => cached.stream(events), id);
  }

  /** Makes this the conversation's last message in the inbox. */
  list(lastMessage: Event): Promise<unknown> {
    const entry = create(InboxEntrySchema, { conversation: { conversation: "c", head: lastMessage.seq }, lastMessage });
    return this.change((cached) => cached.entry(entry));
  }

  history(fields: MessageInitShape<typeof HistoryRequestSchema> = {}): Promise<HistoryResponse | undefined> {
    const request = { ...create(HistoryRequestSchema, fields), withDeleted: true, withErasures: true };
    return this.change((cached) => readHistory(cached, request));
  }

  /** All bytes in the database, as text. */
  async dump(): Promise<string> {
    const all = await this.cache.run((tables) =>
      Promise.all(Object.values(tables).map((table) => result(table.getAll()))),
    );
    const readable = (_: string, value: unknown): unknown =>
      ArrayBuffer.isView(value) ? new TextDecoder().decode(value as Uint8Array) : typeof value === "bigint" ? 0 : value;
    return JSON.stringify(all, readable);
  }

  /** The seqs of the texts that are anywhere in the database. */
  async words(): Promise<number[]> {
    const found = [...(await this.dump()).matchAll(/<(\d+)>/g)].map(([, seq]) => Number(seq));
    return [...new Set(found)].sort((a, b) => a - b);
  }
}

afterEach(async () => {
  vi.useRealTimers();
  await Promise.all(opened.splice(0).map((cache) => cache.close()));
});

function passes(ms: number): void {
  vi.useFakeTimers({ toFake: ["Date"], now: Date.now() + ms });
}

/** An event as history has it when the log ends at `head`, worked out without the code under test. */
function asOf(log: Event[], head: number, one: Event): Event {
  const later = (seq: bigint, relation: Relation): Event[] =>
    log.slice(0, head).filter((other) => other.aboutSeq === seq && other.relation === relation);
  const [edit, replies, reactions] = [
    later(one.seq, EDIT).at(-1),
    later(one.seq, REPLY),
    later(one.seq, REACTION_ADDED),
  ];
  const counted = { ...one, replies: replies.length, repliedSeq: replies.at(-1)?.seq ?? 0n };
  if (later(one.relation === EDIT ? one.aboutSeq : one.seq, DELETED).length)
    return { ...counted, deleted: true, content: { case: undefined } };
  const { reactions: counts } = create(EventSchema, {
    reactions: reactions.length ? [{ reaction: "+", count: reactions.length }] : [],
  });
  const edited = { content: (edit ?? one).content, editedSeq: edit?.seq ?? 0n };
  return { ...counted, ...edited, reactions: counts, reactionsSeq: reactions.at(-1)?.seq ?? 0n };
}

function grow(log: Event[], draws: Draws): void {
  const isLive = (one: Event): boolean => !!one.kind && !asOf(log, log.length, one).deleted;
  const target = log.filter(isLive).at(-1 - draws.below(12));
  const relation =
    (target && [UNSPECIFIED, UNSPECIFIED, REPLY, EDIT, REACTION_ADDED, DELETED][draws.below(6)]) || UNSPECIFIED;
  log.push(event(log.length + 1, { relation, aboutSeq: relation ? target?.seq : 0n, reaction: "+" }));
}

test.each([1, 2])("cached pages equal the server's, with seed %i", async (seed) => {
  const [bench, draws, log] = [new Bench({ maxEvents: 40 }), new Draws(BigInt(seed)), messages(1, 20)];
  const shown = (one: Event): unknown => [
    one.seq,
    one.kind && text(one),
    one.kind && one.deleted,
    one.replies,
    one.reactions[0]?.count,
  ];
  let [streamed, compared] = [20, 0];
  for (let step = 0; step < 120; step++) {
    for (let count = draws.below(3); count > 0; count--) grow(log, draws);
    if (draws.below(2)) {
      // Sometimes the stream skips, and pages must close the gap.
      await bench.stream(draws.below(12) ? log.slice(streamed) : []);
      streamed = log.length;
    } else {
      const head = Math.max(log.length - draws.below(5), 1);
      const end = Math.max(head - draws.below(2) * draws.below(40), 1);
      const events = log.slice(Math.max(end - 1 - draws.below(25), 0), end).map((one) => asOf(log, head, one));
      await bench.change((cached) => cached.page(pageOf(events, BigInt(head))));
    }
    const row = (await bench.change(({ row }) => row)) as Row;
    const page = await bench.history();
    expect([row.count, row.count <= 40]).toEqual([page?.events.length ?? 0, true]);
    // A page can have changes that the stream has not brought yet.
    if (row.to !== BigInt(log.length)) continue;
    const wanted = log.slice(Number(row.from) - 1).map((one) => asOf(log, log.length, one));
    expect(page?.events.map(shown)).toEqual(wanted.map(shown));
    const gone = log.filter((one) => asOf(log, log.length, one).deleted).map(({ seq }) => Number(seq));
    expect((await bench.words()).filter((seq) => gone.includes(seq))).toEqual([]);
    compared++;
  }
  expect([bench.errors, compared > 20]).toEqual([[], true]);
});

test("what is not loaded is no hidden range, and seqs have 64 bits", async () => {
  const [bench, far] = [new Bench(), 2n ** 60n + 1n];
  await bench.stream(messages(10, 14));
  expect(await bench.history({ limit: 9 })).toMatchObject({ events: { length: 5 }, more: true });
  for (const bounds of [{ beforeSeq: 10n }, { afterSeq: 8n }, { thread: 9n }, { seqs: [9n] }, { atLeastSeq: 15n }])
    expect(await bench.history(bounds)).toBeUndefined();
  // A restore has lost 13 and 14.
  const jump = hidden(13n, far, HiddenReason.REDACTED);
  await bench.stream([jump, event(far + 1n), event(far + 2n)]);
  await bench.change((cached) => cached.page(pageOf([jump, event(far + 1n)], far + 2n)));
  expect((await bench.history())?.events.map(({ seq }) => seq)).toEqual([10n, 11n, 12n, far, far + 1n, far + 2n]);
  expect((await bench.history({ afterSeq: 99n, limit: 1 }))?.events).toEqual([
    hidden(100n, far, HiddenReason.REDACTED),
  ]);
  expect((await bench.history({ beforeSeq: 99n, limit: 1 }))?.events).toEqual([
    hidden(13n, 98n, HiddenReason.REDACTED),
  ]);
});

test("a message vanishes with its edits and its inbox entry, also when it was opened before its page came", async () => {
  const [bench, vanishesMs] = [new Bench(), BigInt(Date.now() + 5_000)];
  const open = event(5, { relation: Relation.OPENED, fromSeq: 1n, aboutSeq: 2n, vanishesMs });
  await bench.stream([event(3, { vanishesMs }), about(4, EDIT, 3), open]);
  await bench.change((cached) => cached.page(pageOf([event(1), event(2, { vanishAfterReadMs: 5_000n })], 5n)));
  await bench.list(event(3, { vanishesMs }));
  expect(await bench.words()).toEqual([1, 2, 4]);
  passes(5_000);
  await bench.cache.sweep();
  expect(await bench.words()).toEqual([1]);
});

test("retention is the shorter of the app's and the conversation's, by the cluster's clock", async () => {
  const [bench, now] = [new Bench(), Date.now()];
  const aged = (seq: number, ageMs: number): Event => event(seq, { timeMs: BigInt(now - ageMs) });
  await bench.stream([aged(1, 90_000), aged(2, 50_000), aged(3, 20_000), about(4, EDIT, 1)]);
  await bench.list(aged(3, 20_000));
  bench.cache.keepSession({ identity: ANN, clockOffsetMs: 30_000, retentionMs: 100_000 });
  expect(await bench.words()).toEqual([2, 3]);
  await bench.stream([event(5, { relation: Relation.DETAILS, details: { retentionMs: 70_000n } })]);
  expect(await bench.words()).toEqual([3]);
  passes(20_000);
  await bench.cache.sweep();
  expect(await bench.words()).toEqual([]);
  expect((await bench.history())?.events[0]).toEqual(hidden(1n, 3n, HiddenReason.RETENTION));
});

test("a late page or entry brings back nothing that was cleared, expired or deleted for the user", async () => {
  const [bench, log] = [new Bench(), [...messages(1, 6), about(7, EDIT, 6)]];
  await bench.stream(log);
  await bench.change((cached) => cached.expired(2n));
  await bench.change((cached) => cached.view(create(ConversationViewSchema, { clearedSeq: 3n, deleted: [6n] })));
  expect(await bench.words()).toEqual([4, 5]);
  await bench.change((cached) => cached.page(pageOf(log)));
  await bench.list(event(6));
  expect(await bench.words()).toEqual([4, 5]);
  await bench.stream([event(8, { relation: Relation.CLEARED })]);
  expect(await bench.words()).toEqual([]);
});

test("an erasure takes content, name and profile, also after a gap", async () => {
  const bench = new Bench();
  await bench.stream([event(1, { sender: "ann" }), event(2, { sender: "zora" })]);
  await bench.list(event(2, { sender: "zora" }));
  bench.cache.keep([
    [["profile", "zora"], new Uint8Array()],
    [["participants", "c"], new TextEncoder().encode("zora")],
  ]);
  const erasure = { contents: [2n], senders: [2n] };
  await bench.stream([event(9, { relation: Relation.ERASED, sender: "", fromSeq: 2n, aboutSeq: 2n, erasure })]);
  expect([await bench.words(), (await bench.dump()).includes("zora")]).toEqual([[1], false]);
});

test("the least recently active conversations lose their events, and then their place", async () => {
  const bench = new Bench({ maxConversations: 3, maxBytes: 400 });
  for (const id of "abcd") {
    passes(1_000);
    await bench.stream(messages(1, 10), id);
  }
  const rows = (await bench.cache.sweep()) ?? [];
  expect(rows.map(({ id, from }) => [id, from])).toEqual([
    ["d", 1n],
    ["c", 3n],
    ["b", 0n],
  ]);
  expect(await bench.cache.run(({ events }) => result(events.count()))).toBe(18);
});

test("a damaged cache is reported once, and starts again", async () => {
  const bench = new Bench();
  await bench.stream(messages(1, 2));
  await bench.cache.run(({ events }) => result(events.put(Uint8Array.of(255), ["c", "1".padStart(16, "0")])));
  expect(await Promise.all([bench.history(), bench.history()])).toEqual([undefined, undefined]);
  await bench.stream(messages(3, 3));
  expect([bench.errors.length, await bench.words()]).toEqual([1, [3]]);
});
