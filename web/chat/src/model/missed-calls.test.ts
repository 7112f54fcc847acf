import { CallReason, CallStep } from "@stentor/client";
import { expect, test, vi } from "vitest";
import { MissedCalls } from "./missed-calls.js";

const end = (more = {}) => ({
  seq: 5n,
  subject: "bob",
  call: { step: CallStep.ENDED, reason: CallReason.MISSED, durationMs: 0n, ...more },
});

/** The inbox of ann, with one conversation whose latest call has ended at seq 5. */
function inbox(history = vi.fn()) {
  let [item, listener] = [{}, (_: string[]): void => {}];
  const stores = { inbox: { on: (_: string, added: typeof listener) => (listener = added), get: () => item } };
  const missed = new MissedCalls({ client: { history }, stores, user: "ann" } as never);
  const change = (own: object, conversation: object = {}): void => {
    item = { id: "tea", unread: 0, ...own, conversation: { call: 0n, lastCallSeq: 5n, read: 2n, ...conversation } };
    listener(["tea"]);
  };
  return { change, counts: () => [missed.items.value.size, missed.uncounted.value.length] };
}

test("a missed call has a badge until it is read, and adds to the total unless a message does", () => {
  const { change, counts } = inbox();
  change({ lastCall: end() });
  expect(counts()).toEqual([1, 1]);
  change({ unread: 1 });
  expect(counts()).toEqual([1, 0]);
  change({ lastCall: end() }, { view: { archived: true } });
  expect(counts()).toEqual([1, 0]);
  change({ lastCall: end() }, { read: 5n });
  expect(counts()).toEqual([0, 0]);
});

test.for([{ durationMs: 9n }, { reason: CallReason.DECLINED }, { silent: true }])("%o has no badge", (more) => {
  const { change, counts } = inbox();
  change({ lastCall: end(more) });
  expect(counts()).toEqual([0, 0]);
});

test("a call that a message has followed is read from history once", async () => {
  const history = vi.fn(async () => ({ events: [end()] }));
  const { change, counts } = inbox(history);
  for (const unread of [1, 2]) change({ unread });
  await expect.poll(counts).toEqual([1, 0]);
  expect(history).toHaveBeenCalledOnce();
});
