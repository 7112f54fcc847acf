// Call events and call durations in words.

import { CallReason, CallStep, type Event } from "@stentor/client";
import { t } from "../texts/index.js";

/** How a finished call appears to one user. */
export interface CallRecord {
  title: string;
  /** The duration, or why nobody answered. */
  detail: string;
  video: boolean;
  isOwn: boolean;
  isMissed: boolean;
}

/** `0:07`, `12:34` or `1:02:03`. */
export function stopwatch(ms: number | bigint): string {
  const seconds = Math.max(0, Math.floor(Number(ms) / 1_000));
  const [hours, minutes] = [Math.floor(seconds / 3_600), Math.floor(seconds / 60) % 60];
  const padded = (count: number): string => String(count).padStart(2, "0");
  return `${hours ? `${hours}:${padded(minutes)}` : minutes}:${padded(seconds % 60)}`;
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
