import { create } from "@bufbuild/protobuf";
import { CallReason, CallStep, EventSchema } from "@stentor/client";
import { expect, test } from "vitest";
import { callRecord, isCallDetail } from "./calls.js";
import { stopwatch } from "./time.js";

test("a duration gets hours only when it has some", () => {
  expect([-5, 999, 7_000, 754_000, 3_723_000].map(stopwatch)).toEqual(["0:00", "0:00", "0:07", "12:34", "1:02:03"]);
});

test.each([
  [CallReason.HUNG_UP, 65_000n, "Video call 1:05", "Video call 1:05"],
  [CallReason.TIMEOUT, 400n, "Video call 0:00", "Video call 0:00"],
  [CallReason.MISSED, 0n, "Video call No answer", "Missed video call"],
  [CallReason.CANCELLED, 0n, "Video call Cancelled", "Missed video call"],
  [CallReason.BUSY, 0n, "Video call Busy", "Missed video call"],
  [CallReason.DECLINED, 0n, "Video call Declined", "Video call Declined"],
])("the end with reason %i reads differently for caller and callee", (reason, durationMs, caller, callee) => {
  const event = create(EventSchema, {
    subject: "ann",
    call: { step: CallStep.ENDED, video: true, reason, durationMs },
  });
  const words = ["ann", "bob"].map((user) => callRecord(event, user)).map((of) => `${of?.title} ${of?.detail}`.trim());
  expect(words).toEqual([caller, callee]);
  const silent = create(EventSchema, { subject: "ann", call: { step: CallStep.ENDED, reason, silent: true } });
  expect(callRecord(silent, "bob")?.isMissed).toBe(false);
});

test("history shows the end of a call, and in a group also its start", () => {
  const steps = [CallStep.STARTED, CallStep.JOINED, CallStep.DECLINED, CallStep.LEFT, CallStep.MOVED, CallStep.ENDED];
  const shown = (isDirect: boolean): CallStep[] =>
    steps.filter((step) => !isCallDetail(create(EventSchema, { call: { step } }), isDirect));
  expect(shown(true)).toEqual([CallStep.ENDED]);
  expect(shown(false)).toEqual([CallStep.STARTED, CallStep.ENDED]);
  expect(isCallDetail(create(EventSchema), true)).toBe(false);
});
