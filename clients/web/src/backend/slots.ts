// Semaphores that limit the attempts in flight, and with them the connections.

import type { DescMethod } from "@bufbuild/protobuf";
import { Messages } from "../gen/stentor/v1/api_pb.js";

/**
 * Each pool has its own slots. A send can wait for the application's hook, whose own calls must not queue behind it.
 * Transfers are slow, and must not delay calls.
 */
export type Pool = "calls" | "userSends" | "tokenSends" | "transfers";

/** The methods that can wait for the hook before a send, unless an admin calls them. */
export const HOOKED_METHODS = new Set<DescMethod>([
  Messages.method.send,
  Messages.method.edit,
  Messages.method.schedule,
]);

const MAX_TRANSFERS = 8;

export function createPools(maxCalls: number): Record<Pool, Slots> {
  return {
    calls: new Slots(maxCalls),
    userSends: new Slots(maxCalls),
    tokenSends: new Slots(maxCalls),
    transfers: new Slots(Math.min(maxCalls, MAX_TRANSFERS)),
  };
}

export class Slots {
  #free: number;
  /** In the order of arrival. Each returns whether it takes the slot. */
  readonly #waiting = new Set<() => boolean>();

  constructor(count: number) {
    this.#free = count;
  }

  /** Resolves to false if the timeout or the signal comes first. After true, the caller must call `release`. */
  async acquire(timeoutMs: number, signal?: AbortSignal): Promise<boolean> {
    if (this.#free > 0) {
      this.#free--;
      return true;
    }
    const deadline = performance.now() + timeoutMs;
    return new Promise((resolve) => {
      const end = (isGranted: boolean): boolean => {
        this.#waiting.delete(grant);
        clearTimeout(timer);
        signal?.removeEventListener("abort", giveUp);
        resolve(isGranted);
        return isGranted;
      };
      // Timers can be late. An attempt without time would only cost a connection.
      const [grant, giveUp] = [() => end(performance.now() < deadline), () => end(false)];
      const timer = setTimeout(giveUp, signal?.aborted ? 0 : timeoutMs);
      signal?.addEventListener("abort", giveUp);
      this.#waiting.add(grant);
    });
  }

  release(): void {
    for (const grant of this.#waiting) if (grant()) return;
    this.#free++;
  }
}
