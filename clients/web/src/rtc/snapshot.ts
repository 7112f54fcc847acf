// Derives what a call shows from the server's state and the media.

import type { CallDevice } from "../gen/stentor/v1/api_pb.js";
import { CallReason } from "../gen/stentor/v1/event_pb.js";
import type { RemoteMedia } from "./media.js";
import type { Known } from "./tracker.js";
import type { CallPhase, EndReason, Participant } from "./types.js";

export const NO_MEDIA: RemoteMedia = {
  connection: "connecting",
  muted: false,
  level: 0,
  quality: "unknown",
  audio: undefined,
  camera: undefined,
  screen: undefined,
};

const END_REASONS: Partial<Record<CallReason, EndReason>> = {
  [CallReason.MISSED]: "missed",
  [CallReason.DECLINED]: "declined",
  [CallReason.BUSY]: "busy",
  [CallReason.TIMEOUT]: "timeout",
  [CallReason.REMOVED]: "removed",
};

export function participantOf(id: string, who: Pick<CallDevice, "user" | "device">, media: RemoteMedia): Participant {
  const { level, ...shown } = media;
  return { id, user: who.user, device: who.device, ...shown, speaking: level > 0 && !media.muted };
}

export function phaseOf(remote: readonly Participant[], wasConnected: boolean): CallPhase {
  if (!remote.length) return "waiting";
  if (remote.some(({ connection }) => connection === "connected")) return "connected";
  return wasConnected ? "reconnecting" : "connecting";
}

/** Why a device is no longer in a call that listed it at `listedSeq`. Undefined until the event that tells has arrived. */
export function endReasonOf(
  { state, refusal, left, ended }: Pick<Known, "state" | "refusal" | "left" | "ended">,
  call: bigint,
  self: CallDevice,
  listedSeq: bigint,
): EndReason | undefined {
  const isSuccessor = ({ user, device, joinedSeq }: CallDevice): boolean =>
    user === self.user && device === self.device && joinedSeq > self.joinedSeq;
  if (state?.call === call && state.devices.some(isSuccessor)) return "replaced";
  const change = left?.call?.call === call && left.seq > listedSeq ? left.call : ended;
  if (change?.call === call) return END_REASONS[change.reason] ?? "ended";
  if (refusal) return ["NOT_A_PARTICIPANT", "BANNED"].includes(refusal) ? "removed" : "ended";
  return undefined;
}
