// Call events in words.

import { CallReason, CallStep, type Event } from "@stentor/client";
import { t } from "../texts/index.js";
import { stopwatch } from "./time.js";

/** How a finished call appears to one user. */
export interface CallRecord {
  title: string;
  /** The duration, or why nobody answered. */
  detail: string;
  video: boolean;
  isOwn: boolean;
  isMissed: boolean;
}

/** Undefined unless the event is the end of a call. A call that has not rung is not missed. */
export function callRecord({ call, subject }: Event, user: string): CallRecord | undefined {
  if (call?.step !== CallStep.ENDED) return undefined;
  const { video, reason, durationMs, silent } = call;
  const [isOwn, wasAnswered] = [subject === user, durationMs > 0n];
  const isMissed = !silent && !wasAnswered && !isOwn && reason !== CallReason.DECLINED;
  const detail = wasAnswered ? stopwatch(durationMs) : isMissed ? "" : whyUnanswered(reason);
  return { title: (isMissed ? t.calls.missed : t.calls.kind)(video), detail, video, isOwn, isMissed };
}

function whyUnanswered(reason: CallReason): string {
  const { missed, declined, busy, cancelled } = t.calls.unanswered;
  if (reason === CallReason.MISSED) return missed;
  if (reason === CallReason.DECLINED) return declined;
  return reason === CallReason.BUSY ? busy : cancelled;
}

/** History has one row for the end of a call, and in a group one for its start. */
export function isCallDetail({ call }: Event, isDirect: boolean): boolean {
  return !!call && call.step !== CallStep.ENDED && (isDirect || call.step !== CallStep.STARTED);
}
