// The channel over signals that are lost, repeated and reordered, and against packets that make no sense.

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Draws } from "../session/backoff.js";
import { Channel, CONTENT_TYPE, decodePacket, encodePacket, type Segment } from "./channel.js";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test.each([1n, 2n, 3n, 4n, 5n])("every message arrives once and in order, with seed %s", async (seed) => {
  const draws = new Draws(seed);
  const got: unknown[][] = [[], []];
  const ends: Channel[] = [0, 1].map((side) => {
    const transmit = (segment: Segment): void => {
      const bytes = encodePacket({ from: 1n, to: 2n, ...segment });
      expect(bytes.length + CONTENT_TYPE.length).toBeLessThanOrEqual(16 * 1024);
      for (let copies = draws.below(3); copies; copies--)
        setTimeout(() => ends[1 - side]?.receive(decodePacket(bytes) as Segment), draws.below(900));
    };
    return new Channel(transmit, (message) => got[side]?.push(message));
  });
  const sent = Array.from({ length: 30 }, (_, n) => ({ n, text: "é\n".repeat(n % 10 ? n : 12_000) }));
  for (const message of sent) {
    for (const end of ends) end.send(message);
    await vi.advanceTimersByTimeAsync(draws.below(300));
  }
  await vi.runAllTimersAsync();
  expect(got).toEqual([sent, sent]);
});

test("a burst shares one signal, and a silent peer costs few", async () => {
  const transmit = vi.fn();
  const channel = new Channel(transmit, () => {});
  for (let n = 0; n < 40; n++) channel.send({ n });
  await vi.advanceTimersByTimeAsync(0);
  expect([transmit.mock.calls.length, channel.isStalled]).toEqual([1, false]);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(channel.isStalled).toBe(true);
  expect(transmit.mock.calls.length).toBeLessThan(25);
  channel.close();
  expect(vi.getTimerCount()).toBe(0);
});

test("malformed and oversized messages are skipped", () => {
  const got: unknown[] = [];
  const channel = new Channel(
    () => {},
    (message) => got.push(message),
  );
  const parts = ['{oops\nnull\n\n"', ...Array(30).fill("x".repeat(10_000)), '"\n{"fine":1}\n'];
  for (const [at, part] of parts.entries())
    channel.receive({ number: at + 1, ack: 99, payload: new TextEncoder().encode(part) });
  expect(got).toEqual([{ fine: 1 }]);
  expect(decodePacket(new Uint8Array(23))).toBeUndefined();
});
