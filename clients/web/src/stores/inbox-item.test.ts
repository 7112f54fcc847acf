// What the events of a call do to an item of the inbox.

import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { InboxEntrySchema } from "../gen/stentor/v1/api_pb.js";
import { CallStep, EventKind, EventSchema, Relation } from "../gen/stentor/v1/event_pb.js";
import { afterEvent, isHidden, itemOf } from "./inbox-item.js";

test("a call moves and reveals its conversation without a read, and a message replaces it", () => {
  const conversation = { conversation: "direct/ann/bob", head: 4n, view: { hiddenSeq: 4n } };
  let item = itemOf(create(InboxEntrySchema, { conversation }), "bob");
  expect(isHidden(item)).toBe(true);
  const steps = [CallStep.STARTED, CallStep.JOINED, CallStep.ENDED, undefined].map((step) => {
    const seq = item.conversation.head + 1n;
    const kind = step ? { relation: Relation.CALL, call: { call: 5n, step } } : { kind: EventKind.MESSAGE };
    const [after, isStale] = afterEvent(item, create(EventSchema, { seq, timeMs: seq, sender: "ann", ...kind }), "bob");
    item = after;
    return [item.conversation.call, item.lastCall?.seq, item.activityMs, item.unread, isStale || isHidden(item)];
  });
  expect(steps).toEqual([
    [5n, 5n, 5, 0, false],
    [5n, 5n, 5, 0, false],
    [0n, 7n, 5, 0, false],
    [0n, undefined, 8, 1, false],
  ]);
});
