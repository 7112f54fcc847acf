// Limits a client's retries while the server is overloaded (docs/sdks/api.md, "Retry budget"). The budget only delays: a
// retry that it denies asks again later.

import type { Refusal } from "../gen/stentor/v1/event_pb.js";

/** The credit that a retry takes. Each millisecond adds 1, so that a client without new calls still probes the server. */
const RETRY_COST = 1_000;
const FIRST_ATTEMPT_CREDIT = RETRY_COST / 10;
const MAX_CREDIT = 10 * RETRY_COST;
/** Any other result ends the overload, if it comes this long after the last sign of it. */
const RECOVERY_MS = 1_000;
/** An attempt that fails after this long counts as a timeout. An election is shorter. */
const TIMEOUT_MS = 5_000;
/** A retry time depends on two clocks, and an admin can raise a rate meanwhile. */
const MAX_RETRY_AFTER_MS = 10_000;

/** A token bucket for retries. All times are in ms of one monotonic clock. */
export class RetryBudget {
  /** The credit that is missing from a full bucket. */
  #spent = 0;
  #refilledAt = 0;
  /** The last sign of an overload that has not ended. */
  #overloadedAt: number | undefined;

  constructor(private readonly below: (bound: number) => number = (bound) => Math.random() * bound) {}

  firstAttempt(): void {
    this.#spent = Math.max(this.#spent - FIRST_ATTEMPT_CREDIT, 0);
  }

  /** Records the result of an attempt. */
  record(now: number, refusal?: Pick<Refusal, "reason" | "retryable">, elapsedMs = 0): void {
    if (refusal?.reason === "OVERLOADED" || (refusal?.retryable && elapsedMs >= TIMEOUT_MS)) this.#overloadedAt = now;
    else if (now >= (this.#overloadedAt ?? 0) + RECOVERY_MS) this.#overloadedAt = undefined;
  }

  /** Admits a retry that is due and returns 0, or returns the delay before it may ask again. */
  delayMs(now: number): number {
    if (this.#overloadedAt === undefined) return 0;
    this.#spent = Math.max(this.#spent - Math.max(now - this.#refilledAt, 0), 0);
    this.#refilledAt = now;
    if (this.#spent + RETRY_COST > MAX_CREDIT) return 250 + this.below(500);
    this.#spent += RETRY_COST;
    return 0;
  }
}

/** How long a refusal asks the client to wait, when the server's clock shows `serverMs`. */
export function retryAfterMs(refusal: Refusal | undefined, serverMs: number): number {
  return refusal?.untilMs ? Math.min(Math.max(Number(refusal.untilMs) - serverMs, 0), MAX_RETRY_AFTER_MS) : 0;
}
