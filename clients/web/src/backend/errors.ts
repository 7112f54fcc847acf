// The errors of calls, from Connect's JSON and from failed connections.

import type { IncomingHttpHeaders } from "node:http";
import { describe, refusal, StentorError } from "../error.js";
import type { Refusal } from "../gen/stentor/v1/event_pb.js";

/** A failed call. If `maybeDone` is true, repeat it only with this `clientId` and `firstTryMs`. */
export class CallError extends StentorError {
  override maybeDone: boolean;
  /** How long the server asks the caller to wait; 0: it does not. */
  retryAfterMs = 0;
  clientId = "";
  firstTryMs = 0n;

  constructor(refusal: Refusal, maybeDone = false, cause?: unknown) {
    super(refusal);
    this.maybeDone = maybeDone;
    if (cause !== undefined) this.cause = cause;
  }
}

export interface ConnectError {
  code?: string;
  message?: string;
  details?: { debug?: { reason?: string; domain?: string; metadata?: Record<string, string> } }[];
}

const IN_DOUBT = ["OUTCOME_UNKNOWN", "INTERNAL", "DEDUP_WINDOW_PASSED"];
const REASONS_OF_PROXIES: Record<number, string> = { 401: "UNAUTHENTICATED", 403: "PERMISSION_DENIED" };

/** An error without a reason comes from a proxy, or from the end of a deadline. */
export function refused(status: number, body: ConnectError | undefined, retryAfter?: string): CallError {
  const details = Array.isArray(body?.details) ? body.details : [];
  const info = details.find((detail) => detail?.debug?.domain === "stentor")?.debug;
  let error: CallError;
  if (info?.reason) {
    const found = refusal(info.reason, body?.message ?? "", info.metadata?.retryable === "true");
    found.untilMs = BigInt(info.metadata?.untilMs ?? 0);
    error = new CallError(found, IN_DOUBT.includes(info.reason));
  } else {
    const isTransient = status >= 500 || status === 408 || status === 429;
    const reason = isTransient ? "UNAVAILABLE" : (REASONS_OF_PROXIES[status] ?? "MALFORMED");
    error = new CallError(refusal(reason, body?.message ?? `HTTP status ${status}`, isTransient), isTransient);
  }
  const leftMs = Math.max(error.untilMs - Date.now(), 0);
  const askedMs = Number(retryAfter) * 1000;
  // `untilMs` is exact but depends on this machine's clock. `Retry-After` is rounded up to seconds.
  error.retryAfterMs = askedMs > 0 ? Math.min(Math.max(leftMs, askedMs - 1000), askedMs) : leftMs;
  return error;
}

/** The refusal of a file request. A response to HEAD has no body, so a header has its reason. */
export function refusedTransfer(
  status: number,
  body: ConnectError | undefined,
  headers: IncomingHttpHeaders,
): CallError {
  const reason = headers["stentor-reason"];
  if (body || typeof reason !== "string") return refused(status, body, headers["retry-after"]);
  const debug = { domain: "stentor", reason, metadata: { retryable: String(status === 423 || status === 503) } };
  return refused(status, { details: [{ debug }] }, headers["retry-after"]);
}

export function disconnected(cause: unknown, wasConnected: boolean): CallError {
  const isCertificate = /CERT|UNABLE_TO_VERIFY/.test(String(Object(cause).code));
  const message = describe(cause) || String(Object(cause).code);
  return new CallError(refusal(isCertificate ? "BAD_CERTIFICATE" : "UNAVAILABLE", message, true), wasConnected, cause);
}
