// Single attempts of requests as promises, on the session or on the device's encryption.

import {
  create,
  type DescMessage,
  type DescMethodUnary,
  type MessageInitShape,
  type MessageShape,
} from "@bufbuild/protobuf";
import { describe, refusal } from "../error.js";
import type { Refusal } from "../gen/stentor/v1/event_pb.js";
import { callOf, responseOf } from "../rpc.js";
import { type RetryBudget, retryAfterMs } from "../session/retry-budget.js";
import type { Call, Result } from "../session/types.js";

/** The reason of an attempt that got no response. */
export const UNKNOWN = "OUTCOME_UNKNOWN";

/** Keeps a whole refusal, which `StentorError` does not. */
export class Refused extends Error {
  constructor(readonly refusal: Refusal) {
    super(refusal.message);
  }
}

export function refused(reason: string, message: string, retryable = false): Refused {
  return new Refused(refusal(reason, message, retryable));
}

export function refusalOf(error: unknown): Refusal {
  return error instanceof Refused ? error.refusal : refusal("INTERNAL", describe(error));
}

export interface Caller {
  /** Rejects with `Refused`, also when `signal` aborts. */
  call(call: Call, signal?: AbortSignal): Promise<Result>;
}

export async function ask<Input extends DescMessage, Output extends DescMessage>(
  caller: Caller,
  method: DescMethodUnary<Input, Output>,
  request: MessageInitShape<Input>,
  signal?: AbortSignal,
): Promise<MessageShape<Output>> {
  return responseOf(method.output, await caller.call(callOf(method, create(method.input, request)), signal));
}

/** Promises by id, which a response settles. */
export class Waiting<Id, Value> {
  readonly #open = new Map<Id, (outcome: Value | Refused) => void>();

  /** If `signal` aborts first, it calls `cancel` and rejects. */
  add(id: Id, signal: AbortSignal | undefined, cancel: () => void): Promise<Value> {
    return new Promise((resolve, reject) => {
      const abort = (): void => {
        this.settle(id, refused("CANCELLED", "the request was cancelled"));
        cancel();
      };
      signal?.addEventListener("abort", abort);
      this.#open.set(id, (outcome) => {
        signal?.removeEventListener("abort", abort);
        if (outcome instanceof Refused) reject(outcome);
        else resolve(outcome);
      });
    });
  }

  /** Returns whether somebody has waited for it. */
  settle(id: Id, outcome: Value | Refused): boolean {
    this.#open.get(id)?.(outcome);
    return this.#open.delete(id);
  }

  fail(error: Refused): void {
    for (const id of this.#open.keys()) this.settle(id, error);
  }
}

export function throwIfCancelled(signal: AbortSignal | undefined): void {
  if (signal?.aborted) throw refused("CANCELLED", "the request was cancelled");
}

export interface RetryState {
  readonly closed: AbortSignal;
  readonly budget: RetryBudget;
  /** The gateway's clock minus this device's. */
  clockOffsetMs: number;
}

/** Waits for the refusal's retry time, a backoff and the retry budget, or until the link closes. */
export async function backoff(attempt: number, refusal: Refusal, link: RetryState): Promise<void> {
  link.budget.record(performance.now(), refusal);
  let delayMs = Math.min(50 * 2 ** attempt, 5_000) * (0.5 + Math.random() / 2);
  delayMs += retryAfterMs(refusal, Date.now() + link.clockOffsetMs);
  for (; delayMs && !link.closed.aborted; delayMs = link.budget.delayMs(performance.now())) {
    await new Promise<void>((resolve) => {
      const end = (): void => {
        clearTimeout(timer);
        link.closed.removeEventListener("abort", end);
        resolve();
      };
      const timer = setTimeout(end, delayMs);
      link.closed.addEventListener("abort", end);
    });
  }
}
