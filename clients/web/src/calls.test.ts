import { expect, test, vi } from "vitest";
import { Calls } from "./calls.js";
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
