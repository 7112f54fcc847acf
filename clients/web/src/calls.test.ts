import { expect, test, vi } from "vitest";
import { Calls } from "./calls.js";
import { refusal } from "./error.js";
import { Retry } from "./gen/stentor/v1/api_pb.js";

/** A call whose every attempt ends with its connection. */
async function alwaysLost(retryClass: Retry): Promise<{ isRepeated: boolean; maybeDone: boolean }> {
  vi.useFakeTimers();
  let attempts = 0;
  const calls: Calls = new Calls((command) => {
    if (command.type === "request" && ++attempts) setTimeout(() => calls.lost(command.ticket), 10);
    return true;
  }, 5_000);
  const failed = calls.make({ case: undefined }, retryClass, "").catch((error) => error);
  await vi.runAllTimersAsync();
  vi.useRealTimers();
  return { isRepeated: attempts > 1, maybeDone: (await failed).maybeDone };
}

test("a call without an answer is repeated only where that is harmless, and its doubt is told", async () => {
  expect(await alwaysLost(Retry.READ)).toEqual({ isRepeated: true, maybeDone: false });
  expect(await alwaysLost(Retry.KEYED)).toEqual({ isRepeated: true, maybeDone: true });
  expect(await alwaysLost(Retry.UNSPECIFIED)).toEqual({ isRepeated: false, maybeDone: true });
});

/** 10 calls per second for 10 s, at a server that refuses for `refuseMs` and whose clock is an hour ahead. */
async function refusedFor(refuseMs: number, reason: string): Promise<{ attempts: number; successes: number }> {
  vi.useFakeTimers();
  const [counts, endMs] = [{ attempts: 0, successes: 0 }, Date.now() + refuseMs];
  const untilMs = reason === "RATE_LIMITED" ? BigInt(endMs + 3_600_000) : 0n;
  const value = { ...refusal(reason, "", true), untilMs };
  const calls: Calls = new Calls((command) => {
    if (command.type === "request" && ++counts.attempts)
      setTimeout(
        () =>
          calls.answered(
            command.ticket,
            Date.now() < endMs ? { case: "refusal", value } : { case: "rpc", value: new Uint8Array() },
          ),
        1,
      );
    return true;
  }, 10_000);
  calls.clockOffsetMs = 3_600_000;
  for (let count = 0; count < 100; count++) {
    calls.make({ case: undefined }, Retry.READ, "").then(
      () => counts.successes++,
      () => {},
    );
    vi.advanceTimersByTime(100);
  }
  vi.advanceTimersByTime(10_000);
  await vi.runAllTimersAsync();
  vi.useRealTimers();
  return counts;
}

test("retries have a budget that fails no call after a short overload, and follow the retry time", async () => {
  expect((await refusedFor(60_000, "OVERLOADED")).attempts).toBeLessThanOrEqual(140);
  expect((await refusedFor(5_000, "OVERLOADED")).successes).toBe(100);
  expect((await refusedFor(5_000, "UNAVAILABLE")).successes).toBe(100);
  expect(await refusedFor(5_000, "RATE_LIMITED")).toEqual({ attempts: 150, successes: 100 });
}, 30_000);
