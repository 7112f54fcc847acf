// Why a call has no result.

import { Code, ConnectError } from "@connectrpc/connect";

export interface Failure {
  /** The cluster's stable reason; missing where the cluster gave none. */
  reason?: string;
  message: string;
  /** A change may have been carried out all the same. */
  uncertain?: boolean;
}

export function failureOf(error: unknown): Failure {
  if (!(error instanceof ConnectError)) return { message: error instanceof Error ? error.message : String(error) };
  for (const detail of error.details) {
    const reason = "debug" in detail ? (detail.debug as { reason?: unknown } | null)?.reason : undefined;
    if (typeof reason === "string")
      return { reason, message: error.rawMessage, uncertain: reason === "OUTCOME_UNKNOWN" };
  }
  if (error.code === Code.DeadlineExceeded) return { message: "No answer came in time.", uncertain: true };
  if (error.cause instanceof TypeError) return { message: "The gateway cannot be reached.", uncertain: true };
  return { message: `The call failed: ${error.rawMessage}`, uncertain: true };
}
