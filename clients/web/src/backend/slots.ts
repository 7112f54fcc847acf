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

export const DEFAULT_MAX_CALLS = 100;
const MAX_TRANSFERS = 8;
/** A gateway calls the hook for so many senders at once, so a burst that it admits cannot block the hook's own sends here. */
const MAX_OWN_SLOTS = 512;

/** A given limit is strict. Without one, senders have own slots. */
export function createPools(limit: number | undefined): Record<Pool, Slots> {
  const [maxCalls, maxOwn] = limit === undefined ? [DEFAULT_MAX_CALLS, MAX_OWN_SLOTS] : [limit, 0];
  return {
    calls: new Slots(maxCalls),
    userSends: new Slots(maxCalls, maxOwn),
    tokenSends: new Slots(maxCalls, maxOwn),
    transfers: new Slots(Math.min(maxCalls, MAX_TRANSFERS)),
  };
}

type Release = () => void;
/** Waiting attempts, in the order of arrival. Each returns whether it takes the slot. */
type Queue = Set<(release: Release) => boolean>;

/** Shared slots, and one more for each of up to `maxOwn` senders. An attempt takes whichever is free first. */
export class Slots {
  readonly #waiting: Queue = new Set();
  /** By the senders whose own slot is in use. */
  readonly #own = new Map<string, Queue>();

  constructor(
    private free: number,
    private readonly maxOwn = 0,
  ) {}

  /** Resolves to the function that releases the slot, or to undefined if the timeout or the signal comes first. */
  async acquire(sender: string, timeoutMs: number, signal?: AbortSignal): Promise<Release | undefined> {
    const own = this.#own.get(sender);
    if (!own && this.#own.size < this.maxOwn) {
      const queue: Queue = new Set();
      this.#own.set(sender, queue);
      return releaseTo(queue, () => this.#own.delete(sender));
    }
    if (this.free > 0) {
      this.free--;
      return releaseTo(this.#waiting, () => this.free++);
    }
    const deadline = performance.now() + timeoutMs;
    return new Promise((resolve) => {
      const end = (release?: Release): boolean => {
        for (const queue of [this.#waiting, own]) queue?.delete(grant);
        clearTimeout(timer);
        signal?.removeEventListener("abort", giveUp);
        resolve(release);
        return !!release;
      };
      // Timers can be late. An attempt without time would only cost a connection.
      const grant = (release: Release): boolean => end(performance.now() < deadline ? release : undefined);
      const giveUp = (): boolean => end();
      const timer = setTimeout(giveUp, signal?.aborted ? 0 : timeoutMs);
      signal?.addEventListener("abort", giveUp);
      for (const queue of [this.#waiting, own]) queue?.add(grant);
    });
  }
}

function releaseTo(queue: Queue, onIdle: () => void): Release {
  return function release() {
    for (const grant of queue) if (grant(release)) return;
    onIdle();
  };
}
