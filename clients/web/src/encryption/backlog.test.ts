import { create } from "@bufbuild/protobuf";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { EventSchema } from "../gen/stentor/v1/event_pb.js";
import { Backlog } from "./backlog.js";
import { Incoming } from "./incoming.js";
import type { Link } from "./link.js";

const CONNECTED_MS = 100n;

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** A device with 40 conversations that have missed an event. `decrypting` has what ends each decryption. */
function device(isBusy: () => boolean) {
  const decrypting = new Map<string, () => void>();
  const receive = (conversation: string) => new Promise((done) => decrypting.set(conversation, () => done([])));
  const link = {
    engine: { running: async () => ({ receive }) },
    backlog: new Backlog(isBusy),
    connectedMs: CONNECTED_MS,
    closed: new AbortController().signal,
    up() {},
  } as unknown as Link;
  const queues = Array.from({ length: 40 }, (_, at) => new Incoming(link, String(at), () => {}));
  const push = (at: number, timeMs: bigint): void =>
    queues[at]?.push({ type: "events", conversation: String(at), events: [create(EventSchema, { timeMs })] });
  for (const at of queues.keys()) push(at, CONNECTED_MS - 1n);
  const started = (afterMs = 0): Promise<string[]> =>
    vi.advanceTimersByTimeAsync(afterMs).then(() => [...decrypting.keys()]);
  return { decrypting, push, started };
}

test("one conversation at a time catches up while the application waits, and then 16", async () => {
  let isBusy = true;
  const { decrypting, started } = device(() => isBusy);
  expect(await started()).toEqual(["0"]);
  decrypting.get("0")?.();
  expect(await started()).toEqual(["0", "1"]);
  isBusy = false;
  decrypting.get("1")?.();
  expect(await started()).toHaveLength(2 + 16);
});

test("a new event does not wait for the backlog, and a conversation that hangs holds up no other", async () => {
  const { push, started } = device(() => true);
  await started();
  push(30, CONNECTED_MS);
  expect(await started()).toEqual(["0", "30"]);
  expect(await started(1_000)).toEqual(["0", "30", "1"]);
});
