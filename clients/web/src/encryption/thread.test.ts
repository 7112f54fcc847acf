import { expect, test, vi } from "vitest";
import type { Outcome } from "./abi.js";
import { joinParts } from "./parts.js";
import { startThread } from "./thread.js";
import { compile } from "./wasm.js";

test("a panic is reported with its message, and the instance gets no further input", async () => {
  const outcomes: Outcome[] = [];
  const thread = await startThread(await compile(undefined), (outcome) => outcomes.push(outcome));
  const open = { kind: 0, id: 1, bytes: joinParts(["app", "user", "device"]), nowMs: 1 };
  thread.post(open);
  // The module cannot allocate so much.
  thread.post({ ...open, bytes: { length: 2 ** 31 } as Uint8Array });
  thread.post(open);
  expect(outcomes).toEqual([]);
  await vi.waitUntil(() => outcomes.length);
  expect(outcomes).toEqual([
    { outputs: [expect.anything()] },
    { failure: expect.stringContaining("capacity overflow") },
  ]);
});
