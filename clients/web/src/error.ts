// The one error of this package.

import { create } from "@bufbuild/protobuf";
import { type Refusal, RefusalSchema } from "./gen/stentor/v1/event_pb.js";

/** Why a call, a send or the session has failed. */
export class StentorError extends Error {
  override readonly name = "StentorError";
  /** Stable: a refusal reason of the API, or `CLOSED`, `TIMEOUT`, `STORAGE` or `NOT_STORED` of the SDK. */
  readonly reason: string;
  /** The same call may succeed later. */
  readonly retryable: boolean;
  /** The outcome is unknown: the call may have been carried out. */
  readonly maybeDone: boolean;
  /** When the refusal ends by itself, in ms since 1970; 0: it does not. */
  readonly untilMs: number;

  constructor(refusal: Refusal, maybeDone = false) {
    super(refusal.message || refusal.reason);
    this.reason = refusal.reason;
    this.retryable = refusal.retryable;
    this.maybeDone = maybeDone;
    this.untilMs = Number(refusal.untilMs);
  }
}

export function refusal(reason: string, message: string, retryable = false): Refusal {
  return create(RefusalSchema, { reason, message, retryable });
}

export function failure(reason: string, message: string): StentorError {
  return new StentorError(refusal(reason, message));
}

export function describe(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
