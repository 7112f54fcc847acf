// A timeline drops what an erasure, retention or a vanish timer has removed.

import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { text } from "./content.js";
import { Emitter } from "./emitter.js";
import { type HistoryResponse, HistoryResponseSchema, ViewChangedSchema } from "./gen/stentor/v1/client_pb.js";
import { type Event, EventSchema, HiddenReason, Relation } from "./gen/stentor/v1/event_pb.js";
import { Timeline } from "./timeline.js";
import type { Told } from "./told.js";

type Fields = MessageInitShape<typeof EventSchema>;

class Conversation extends Emitter<Told> {
  identity = { app: "a", user: "ann", device: "d" };
  constructor(public events: Event[]) {
    super();
  }

  tell(event: Event): void {
    this.emit("event", event, "c");
  }

  expire(firstSeq: bigint): void {
    this.emit("expired", "c", firstSeq);
  }

  deleteOwn(clearedSeq: bigint, deleted: bigint[]): void {
    this.emit("view", create(ViewChangedSchema, { conversation: "c", view: { clearedSeq, deleted } }));
  }

  history(): Promise<HistoryResponse> {
    return Promise.resolve(create(HistoryResponseSchema, { events: this.events, head: this.events.at(-1)?.seq }));
  }
}

function said(seq: bigint, sender: string, more: Pick<Fields, "vanishesMs" | "reactions"> = {}): Event {
  return create(EventSchema, { seq, sender, content: { case: "text", value: `by ${sender}` }, ...more });
}

async function open(events: Event[]): Promise<[Conversation, Timeline]> {
  const conversation = new Conversation(events);
  const timeline = new Timeline(conversation, "c");
  await vi.advanceTimersByTimeAsync(0);
  return [conversation, timeline];
}

const lines = ({ events }: Timeline): string[] =>
  events.map((event) => [event.seq, event.sender, text(event), event.reactions.length].join());

beforeEach(() => void vi.useFakeTimers({ now: 1_000 }));
afterEach(() => void vi.useRealTimers());

test("an erasure removes content and names at once, and reactions with the next page", async () => {
  const reactions = [{ reaction: "+", count: 1 }];
  const [conversation, timeline] = await open([said(1n, "ann", { reactions }), said(2n, "bob")]);
  const erasure = { contents: [2n], senders: [2n] };
  const notice = create(EventSchema, { seq: 3n, relation: Relation.ERASED, fromSeq: 2n, aboutSeq: 2n, erasure });
  conversation.events = [said(1n, "ann"), create(EventSchema, { seq: 2n, deleted: true }), notice];
  conversation.tell(notice);
  expect(lines(timeline)).toEqual(["1,ann,by ann,1", "2,,,0"]);
  await vi.advanceTimersByTimeAsync(0);
  expect(lines(timeline)).toEqual(["1,ann,by ann,0", "2,,,0"]);
});

test("expired events become one hidden range", async () => {
  const [conversation, timeline] = await open([1n, 2n, 3n].map((seq) => said(seq, "ann")));
  conversation.expire(3n);
  expect(lines(timeline)).toEqual(["2,,,0", "3,ann,by ann,0"]);
  expect(timeline.events[0]?.hidden?.reason).toBe(HiddenReason.RETENTION);
});

test("a clearing for everybody drops all earlier events", async () => {
  const [conversation, timeline] = await open([1n, 2n].map((seq) => said(seq, "bob")));
  conversation.tell(create(EventSchema, { seq: 3n, sender: "ann", relation: Relation.CLEARED }));
  expect(lines(timeline)).toEqual(["2,,,0", "3,ann,,0"]);
});

test("what the user has deleted on another device is dropped", async () => {
  const [conversation, timeline] = await open([1n, 2n, 3n].map((seq) => said(seq, "bob")));
  conversation.deleteOwn(1n, [3n]);
  expect(lines(timeline)).toEqual(["2,bob,by bob,0"]);
});

test("a message loses its content when it vanishes", async () => {
  const [, timeline] = await open([said(1n, "ann", { vanishesMs: 6_000n })]);
  await vi.advanceTimersByTimeAsync(4_999);
  expect(lines(timeline)).toEqual(["1,ann,by ann,0"]);
  await vi.advanceTimersByTimeAsync(1);
  expect(lines(timeline)).toEqual(["1,ann,,0"]);
});

test("a withheld event has no line", async () => {
  const hidden = { from: 2n, to: 2n, reason: HiddenReason.NOT_FOR_YOU };
  const [, timeline] = await open([said(1n, "ann"), create(EventSchema, { seq: 2n, hidden })]);
  expect([lines(timeline), timeline.upto]).toEqual([["1,ann,by ann,0"], 2n]);
});
