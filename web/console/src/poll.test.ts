import { expect, test, vi } from "vitest";
import { type Polled, poll } from "./poll.js";

vi.useFakeTimers();

test("a failure keeps the last answer with its time, and the next answer ends it", async () => {
  const told: Polled<number>[] = [];
  const ask = vi.fn().mockResolvedValueOnce(1).mockRejectedValueOnce(new Error("no")).mockResolvedValue(2);
  vi.setSystemTime(0);
  const stop = poll<number>(ask, 100, (polled) => told.push(polled));
  await vi.advanceTimersByTimeAsync(200);
  stop();
  expect(told).toEqual([
    { value: 1, atMs: 0 },
    { value: 1, atMs: 0, failure: { message: "no" } },
    { value: 2, atMs: 200 },
  ]);
});

test("a slow answer is waited for, and dropped after the stop", async () => {
  const [ask, tell] = [vi.fn(() => new Promise((resolve) => setTimeout(resolve, 1_000))), vi.fn()];
  const stop = poll(ask, 100, tell);
  await vi.advanceTimersByTimeAsync(900);
  stop();
  await vi.advanceTimersByTimeAsync(5_000);
  expect(ask).toHaveBeenCalledOnce();
  expect(tell).not.toHaveBeenCalled();
});
