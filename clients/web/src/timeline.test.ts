// A timeline against a conversation whose history and stream overtake each other, skip and fail.

import { create } from "@bufbuild/protobuf";
import { expect, test, vi } from "vitest";
import type { Client } from "./client.js";
import { text } from "./content.js";
import { Emitter } from "./emitter.js";
import { type HistoryResponse, HistoryResponseSchema } from "./gen/stentor/v1/client_pb.js";
import { type Event, EventKind, EventSchema, HiddenReason, Relation } from "./gen/stentor/v1/event_pb.js";
import { Draws } from "./session/backoff.js";
import { isThreadOnly } from "./threads.js";
import { Timeline, type TimelineOptions } from "./timeline.js";
import type { Told } from "./told.js";
import { isMessage } from "./wire/record.js";

const { UNSPECIFIED, REPLY, EDIT, REACTION_ADDED, PINNED, UNPINNED, VOTED } = Relation;
const RELATIONS = [UNSPECIFIED, UNSPECIFIED, REPLY, REPLY, EDIT, REACTION_ADDED, PINNED, UNPINNED, VOTED];
const turn = (): Promise<void> => new Promise((done) => setImmediate(done));
const hasLine = (event: Event): boolean => event.relation === UNSPECIFIED || event.relation === REPLY;

class Conversation extends Emitter<Told> {
  identity = { app: "a", user: "ann", device: "d" };
  log: Event[] = [create(EventSchema, { seq: 1n })];
  streamed = 0;
  /** Otherwise it ignores `folded`, as the offline cache does. */
  folds = false;
  answers: ((fails: boolean) => void)[] = [];

  grow(draws: Draws): void {
    const [seq, relation] = [BigInt(this.log.length + 1), RELATIONS[draws.below(RELATIONS.length)]];
    const about = (draws.below(3) && this.log.filter(hasLine).at(-1 - draws.below(9))?.seq) || 1n;
    const content = { case: "text", value: `said in ${seq}` } as const;
    const kind = relation === REPLY || (!relation && draws.below(4)) ? EventKind.MESSAGE : EventKind.UNSPECIFIED;
    this.log.push(
      create(EventSchema, { seq, kind, relation, aboutSeq: relation ? about : 0n, content, reaction: "+" }),
    );
  }

  stream(): void {
    const event = this.log[this.streamed];
    if (event && ++this.streamed) this.emit("event", event, "c");
  }

  view(events: Event[], skippedTo?: bigint): void {
    this.emit("viewed", "c", events, skippedTo);
  }

  reportStale(): void {
    this.emit("stale", "c");
  }

  reconnect(): void {
    this.emit("status", { state: "online", gateway: "g", transport: "websocket", upToDate: true });
  }

  skip(): void {
    this.streamed = this.log.length;
    this.emit("skipped", "c", BigInt(this.streamed));
  }

  /** As history has it, counted without the code under test. */
  whole(event: Event): Event {
    const later = (...of: Relation[]): Event[] =>
      this.log.filter((other) => other.aboutSeq === event.seq && of.includes(other.relation));
    const [edit, replies, reactions] = [later(EDIT).at(-1), later(REPLY), later(REACTION_ADDED)];
    const { $typeName, $unknown, ...fields } = event;
    return create(EventSchema, {
      ...fields,
      content: (edit ?? event).content,
      editedSeq: edit?.seq,
      replies: replies.length,
      repliedSeq: replies.at(-1)?.seq,
      reactions: reactions.length ? [{ reaction: "+", count: reactions.length }] : [],
      reactionsSeq: reactions.at(-1)?.seq,
      pinned: later(PINNED, UNPINNED).at(-1)?.relation === PINNED,
      poll: { voters: later(VOTED).length },
    });
  }

  of(thread: bigint | undefined): Event[] {
    return this.log.filter((event) => !thread || (event.relation === REPLY && event.aboutSeq === thread));
  }

  history(request: Parameters<Client["history"]>[0]): Promise<HistoryResponse> {
    const { afterSeq, beforeSeq, limit = 0, thread, messagesOnly } = request;
    const all = this.of(thread).filter(({ seq }) => seq > (afterSeq ?? 0n) && seq < (beforeSeq ?? Infinity));
    const folds = this.folds && request.folded;
    // A filter reads only so far, so that its page can be empty.
    const count = folds || messagesOnly ? 2 * limit : limit;
    const read = afterSeq === undefined ? all.slice(-count) : all.slice(0, count);
    const folded = ({ seq }: Event): Event =>
      create(EventSchema, { seq, hidden: { from: seq, to: seq, reason: HiddenReason.NOT_FOR_YOU } });
    const events = read
      .filter((event) => !messagesOnly || isMessage(event))
      .map((event) => (folds && !hasLine(event) ? folded(event) : this.whole(event)));
    const more = all.length > count;
    const next = afterSeq === undefined ? { olderSeq: read[0]?.seq } : { newerSeq: read.at(-1)?.seq };
    const page = create(HistoryResponseSchema, { events, head: BigInt(this.log.length), more, ...(more && next) });
    return new Promise((resolve, reject) =>
      this.answers.push((fails) => (fails ? reject(new Error("lost")) : resolve(page))),
    );
  }

  async settle(): Promise<void> {
    while (this.streamed < this.log.length) this.stream();
    for (await turn(); this.answers.length; await turn()) this.answers.shift()?.(false);
  }
}

function line(event: Event | undefined): string {
  return event
    ? [event.seq, text(event), event.replies, event.reactions[0]?.count, event.pinned, event.poll?.voters ?? 0].join()
    : "";
}

function act(conversation: Conversation, timeline: Timeline, draws: Draws): unknown {
  const draw = draws.below(100);
  if (draw < 32) return conversation.grow(draws);
  if (draw < 64) return conversation.stream();
  if (draw < 82) return conversation.answers.shift()?.(draw === 64);
  if (draw < 92) return draw < 87 ? timeline.older() : timeline.newer();
  if (draw < 95)
    return draw === 92 ? timeline.around(BigInt(1 + draws.below(conversation.log.length))) : timeline.latest();
  if (draw < 98) return draw === 95 ? conversation.skip() : timeline.find(1n);
  timeline.follows = !timeline.follows;
  return undefined;
}

/** Most events, in long runs. */
const inRuns = ({ seq }: Event): boolean => seq % 40n > 8n;

test.for<TimelineOptions>([{}, { thread: 1n }, { hides: inRuns }, { messagesOnly: true }])(
  "the window is a stretch of what history has (%o)",
  async ({ thread, hides, messagesOnly }) => {
    for (let seed = 0n; seed < 200n; seed++) {
      const [conversation, draws] = [new Conversation(), new Draws(seed)];
      conversation.folds = seed % 2n === 0n;
      const timeline = new Timeline(conversation, "c", { thread, hides, messagesOnly, pageSize: 3, maxEvents: 6 });
      for (let steps = draws.below(400); steps > 0; steps--) {
        act(conversation, timeline, draws);
        await turn();
        expect(timeline.events.length).toBeLessThanOrEqual(6);
      }
      timeline.retry();
      await conversation.settle();
      const all = conversation
        .of(thread)
        .filter((event) => (messagesOnly ? isMessage(event) : hasLine(event)) && !hides?.(event))
        .map((event) => conversation.whole(event));
      const { events, hasNewer, hasOlder, upto } = timeline;
      const reached = all.filter(({ seq }) => !hasNewer || seq <= upto);
      expect(events.map(line), `seed ${seed}`).toEqual(reached.slice(reached.length - events.length).map(line));
      expect(hasOlder || events.length === reached.length, `seed ${seed}`).toBe(true);
      timeline.find(1n);
      await conversation.settle();
      expect(line(timeline.find(1n)), `seed ${seed}`).toBe(line(conversation.whole(conversation.log[0] as Event)));
    }
  },
);

test.for([false, true])("messages are found behind 40 edits and 40 joins (folded: %s)", async (folds) => {
  const conversation = Object.assign(new Conversation(), { folds });
  for (let seq = 2n; seq <= 84n; seq++) {
    const fields =
      seq <= 4n
        ? { kind: EventKind.MESSAGE }
        : seq % 2n
          ? { relation: EDIT, aboutSeq: 4n }
          : { kind: EventKind.PARTICIPANT_ADDED };
    conversation.log.push(create(EventSchema, { seq, ...fields }));
  }
  const timeline = new Timeline(conversation, "c");
  await conversation.settle();
  expect(timeline.events.filter(isMessage).map(({ seq }) => seq)).toEqual([2n, 3n, 4n]);
});

/** Messages at the seqs 2 to 4, and joins after them. */
function withJoins(count: number): Conversation {
  const conversation = new Conversation();
  for (let seq = 2n; seq <= 4 + count; seq++)
    conversation.log.push(
      create(EventSchema, { seq, kind: seq <= 4n ? EventKind.MESSAGE : EventKind.PARTICIPANT_ADDED }),
    );
  return conversation;
}

const seqsOf = ({ events }: Timeline): number[] => events.map(({ seq }) => Number(seq));
const upTo = (last: number, length: number): number[] => Array.from({ length }, (_, at) => last - length + 1 + at);

test.for([false, true])("only `shortenRuns` leaves out some of 10,000 joins (%s)", async (shortenRuns) => {
  const conversation = Object.assign(withJoins(10_000), { streamed: 10_004, whole: (event: Event) => event });
  const [history, timeline] = [vi.spyOn(conversation, "history"), new Timeline(conversation, "c", { shortenRuns })];
  await conversation.settle();
  await Promise.all([timeline.older(), conversation.settle()]);
  expect(seqsOf(timeline)).toEqual(shortenRuns ? [1, 2, 3, 4, ...upTo(10_004, 20)] : upTo(10_004, 120));
  expect(timeline.hasOlder).toBe(!shortenRuns);
  expect(history.mock.calls.length).toBeLessThan(10);
});

test.for([false, true])(
  "live joins push messages out of the window, unless `shortenRuns` (%s)",
  async (shortenRuns) => {
    const conversation = withJoins(200);
    const joins = conversation.log.splice(4);
    const timeline = new Timeline(conversation, "c", { shortenRuns });
    await conversation.settle();
    conversation.log.push(...joins);
    await conversation.settle();
    expect(seqsOf(timeline)).toEqual(shortenRuns ? [1, 2, 3, 4, ...upTo(204, 20)] : upTo(204, 150));
  },
);

test("a stale window keeps the pages that were loaded", async () => {
  const conversation = new Conversation();
  for (let seq = 2n; seq <= 100n; seq++) conversation.log.push(create(EventSchema, { seq, kind: EventKind.MESSAGE }));
  const timeline = new Timeline(conversation, "c");
  await Promise.all([timeline.older(), conversation.settle()]);
  conversation.reportStale();
  await conversation.settle();
  expect(seqsOf(timeline)).toEqual(upTo(100, 60));
});

test("a jump that has failed is not made later by itself", async () => {
  const [conversation, draws] = [new Conversation(), new Draws(1n)];
  while (conversation.log.length < 100) conversation.grow(draws);
  const timeline = new Timeline(conversation, "c");
  await conversation.settle();
  void timeline.around(5n);
  await turn();
  conversation.answers.shift()?.(true);
  await turn();
  expect(timeline.error?.message).toBe("lost");
  conversation.reconnect();
  await conversation.settle();
  expect([timeline.upto, timeline.error]).toEqual([100n, undefined]);
});

test("10,000 hidden replies take few requests, and the last ones are kept", async () => {
  const conversation = new Conversation();
  for (let seq = 2n; seq <= 10_001n; seq++)
    conversation.log.push(create(EventSchema, { seq, relation: REPLY, aboutSeq: 1n, clientId: `thread:${seq}` }));
  conversation.streamed = conversation.log.length;
  conversation.whole = (event) => event;
  const history = vi.spyOn(conversation, "history");
  const timeline = new Timeline(conversation, "c", { hides: isThreadOnly });
  await conversation.settle();
  expect([timeline.events.map(({ seq }) => seq), timeline.hasOlder, timeline.upto]).toEqual([[1n], false, 10_001n]);
  expect(history.mock.calls.length).toBeLessThanOrEqual(5);
  const kept = timeline.hiddenReplies.get(1n);
  expect([kept?.length, kept?.at(-1)?.seq]).toEqual([20, 10_001n]);
});

test("a viewer who skips drops what it holds, and ignores a page that was read before the skip", async () => {
  const conversation = new Conversation();
  const say = (value: string): Event => {
    const seq = BigInt(conversation.log.length + 1);
    conversation.log.push(create(EventSchema, { seq, content: { case: "text", value } }));
    conversation.streamed = conversation.log.length;
    return conversation.log.at(-1) as Event;
  };
  const doomed = say("doomed");
  const timeline = new Timeline(conversation, "c", { isLiveRoom: true });
  const texts = (): unknown[] => timeline.events.map(text).filter(Boolean);
  void timeline.latest();
  await conversation.settle();
  conversation.view([say("live")]);
  expect(texts()).toEqual(["doomed", "live"]);

  void timeline.latest();
  await turn();
  expect(conversation.answers).toHaveLength(1);
  doomed.content = { case: undefined };
  conversation.view([], say("skipped").seq);
  expect(texts()).toEqual([]);
  timeline.on("change", () => expect(texts()).not.toContain("doomed"));
  await conversation.settle();
  expect(texts()).toEqual(["live", "skipped"]);
});
