// The table of misbehaving peers. Every integration meets every fault, and must serve again within 30 s of its end.

import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "@playwright/test";
import { Cluster } from "../cluster.js";
import type { Mode, Relay } from "./relay.js";

const RECOVERY_MS = 30_000;
/** Longer than the timeouts, so that retries back off. */
const FAULT_MS = Number(process.env.STENTOR_FAULT_SECONDS ?? 40) * 1_000;
const START_INTERVAL_MS = 3_000;
const SUBMIT_INTERVAL_MS = 2_000;

/** The other side of an integration. */
export interface Peer {
  /** All connections of the cluster pass through it. */
  relay: Relay;
  /** Starts or ends the protocol's way of asking for less traffic. */
  throttle(isOn: boolean): unknown;
  /** From now on, refuses this item. It is called before the item is submitted. */
  refuse(item: string): unknown;
}

/** A running integration. An item is a unique word of lower-case letters and digits. */
export interface Integration {
  peer: Peer;
  /** Makes the cluster use the peer for an item. It may fail or hang during a fault. */
  submit(item: string): Promise<unknown>;
  /** For work in the background: whether it is done. Then no submitted item may be lost. Otherwise `submit` is the proof. */
  arrived?(item: string): boolean | Promise<boolean>;
}

/** `traffic` submits items for the duration of a fault. When a fault returns, the peer can answer. */
type Fault = (integration: Integration, traffic: () => Promise<void>) => Promise<unknown>;

function relayFault(mode: Mode): Fault {
  return async ({ peer: { relay } }, traffic) => {
    const before = relay.hits;
    relay.mode = mode;
    await traffic();
    relay.mode = "healthy";
    expect(relay.hits, "the fault has met traffic").toBeGreaterThan(before);
  };
}

const FAULTS: Record<string, Fault> = {
  "dead connections": async ({ peer }) => peer.relay.freeze(),
  silent: relayFault("silent"),
  slow: relayFault("slow"),
  closing: relayFault("closing"),
  throttling: async ({ peer }, traffic) => {
    await peer.throttle(true);
    await traffic();
    await peer.throttle(false);
  },
  "refusing one item": async (integration) => {
    await integration.peer.refuse("refuseditem");
    await Promise.race([integration.submit("refuseditem").catch(() => {}), sleep(RECOVERY_MS)]);
  },
};

class Traffic {
  #count = 0;
  /** Submitted, and not yet seen to arrive. */
  readonly #pending = new Set<number>();
  #newestArrived = 0;
  #lastError = "none";

  constructor(readonly integration: Integration) {}

  /** Submits items until `isDone`, for at most `limitMs`. Returns the time taken. */
  async run(limitMs: number, isDone = (): boolean => false): Promise<number> {
    const began = Date.now();
    for (let nextMs = began; !isDone() && Date.now() - began < limitMs; await sleep(200)) {
      if (Date.now() >= nextMs) {
        nextMs = Date.now() + SUBMIT_INTERVAL_MS;
        const number = ++this.#count;
        this.integration.submit(`item${number}x`).then(
          () => this.#pending.add(number),
          (error) => {
            this.#lastError = String(error);
          },
        );
      }
      await this.#collect();
    }
    return Date.now() - began;
  }

  /** The time until a new item has arrived, and all earlier ones. */
  recover(limitMs: number): Promise<number> {
    const last = this.#count;
    return this.run(limitMs, () => this.#newestArrived > last && Math.min(...this.#pending) > this.#newestArrived);
  }

  toString(): string {
    return `${this.#count} submitted, newest arrived: ${this.#newestArrived}, pending: ${[...this.#pending]}, last error: ${this.#lastError}`;
  }

  async #collect(): Promise<void> {
    for (const number of [...this.#pending]) {
      if ((await this.integration.arrived?.(`item${number}x`)) === false) return;
      this.#pending.delete(number);
      this.#newestArrived = Math.max(this.#newestArrived, number);
    }
  }
}

/** Declares the test of one integration. `start` brings the cluster up, and adds its servers to `cluster.cleanups`. */
export function survivesItsPeer(name: string, start: (cluster: Cluster) => Promise<Integration>): void {
  test(`${name} survives a misbehaving peer`, { tag: "@soak" }, async () => {
    test.setTimeout(4 * FAULT_MS + 900_000);
    // All rows run at once. They mostly wait, but the start of a cluster takes CPU.
    await sleep(test.info().parallelIndex * START_INTERVAL_MS);
    const cluster = new Cluster();
    try {
      const integration = await start(cluster);
      cluster.cleanups.push(() => integration.peer.relay.stop());
      const traffic = new Traffic(integration);
      expect(await traffic.recover(90_000), `without a fault: ${traffic}`).toBeLessThan(90_000);
      // A full pool has many connections that can die.
      await Promise.allSettled(Array.from({ length: 16 }, (_, n) => integration.submit(`burst${n}x`)));
      await traffic.recover(90_000);
      for (const [fault, inject] of Object.entries(FAULTS)) {
        await inject(integration, async () => void (await traffic.run(FAULT_MS)));
        const tookMs = await traffic.recover(3 * RECOVERY_MS);
        console.log(`${name}, ${fault}: back after ${(tookMs / 1_000).toFixed(1)} s`);
        expect.soft(tookMs, `${fault}: ${traffic}`).toBeLessThan(RECOVERY_MS);
      }
      // An item can arrive in one batch with the refused one, which then blocks all later batches.
      await traffic.run(3 * SUBMIT_INTERVAL_MS);
      expect(await traffic.recover(RECOVERY_MS), `after the refused item: ${traffic}`).toBeLessThan(RECOVERY_MS);
    } finally {
      await cluster.down();
    }
  });
}
