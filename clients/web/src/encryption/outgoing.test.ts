// What an encrypted send reports after an attempt without a response, and how often it is retried.

import { create } from "@bufbuild/protobuf";
import { expect, test, vi } from "vitest";
import { SendSchema } from "../gen/stentor/v1/client_pb.js";
import { RetryBudget } from "../session/retry-budget.js";
import type { Link } from "./link.js";
import { Outgoing } from "./outgoing.js";
import { refused, UNKNOWN } from "./requests.js";

test.each([
  [[UNKNOWN, "UNKNOWN_FILE"], true],
  [[UNKNOWN, "EMPTY_BODY"], false],
  [["UNKNOWN_FILE"], false],
])("after the refusals %j, `maybeDone` is %j", async (reasons, maybeDone) => {
  const left = [...reasons];
  const send = (): Promise<never> => Promise.reject(refused(left.shift() ?? "", "", left.length > 0));
  const engine = { isWanted: true, need: async () => ({ send }) };
  const notice = await new Promise((up) => {
    const link = {
      engine,
      up,
      budget: new RetryBudget(),
      closed: new AbortController().signal,
      isEncrypted: async () => true,
    };
    new Outgoing(link as unknown as Link, "tea").push("1", create(SendSchema));
  });
  expect(notice).toMatchObject({ answer: { refusal: { reason: reasons.at(-1) }, maybeDone } });
});

test("the conversations of a device share a retry budget, and all their sends succeed after an overload", async () => {
  vi.useFakeTimers();
  const send = vi.fn().mockRejectedValue(refused("OVERLOADED", "", true));
  const [engine, up] = [{ isWanted: true, need: async () => ({ send }) }, vi.fn()];
  const link = {
    engine,
    up,
    budget: new RetryBudget(),
    closed: new AbortController().signal,
    isEncrypted: async () => true,
  };
  for (let index = 0; index < 50; index++)
    new Outgoing(link as unknown as Link, `c${index}`).push("1", create(SendSchema));
  await vi.advanceTimersByTimeAsync(30_000);
  expect(send.mock.calls.length).toBeLessThanOrEqual(50 + 10 + 30);
  send.mockResolvedValue({});
  await vi.advanceTimersByTimeAsync(60_000);
  expect(up).toHaveBeenCalledTimes(50);
  vi.useRealTimers();
});
