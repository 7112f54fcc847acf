// What can be wrong in a call that goes on.

import type { Problem, ProblemReason } from "./types.js";

const MESSAGES: Record<ProblemReason, string> = {
  MICROPHONE_DENIED: "the microphone is not allowed, so the others cannot hear this device",
  MICROPHONE_UNAVAILABLE: "the microphone is missing or in use, so the others cannot hear this device",
  CAMERA_DENIED: "the camera is not allowed, so this device sends no video",
  CAMERA_UNAVAILABLE: "the camera is missing or in use, so this device sends no video",
  SCREEN_UNAVAILABLE: "this browser or system does not allow sharing the screen",
  SPEAKER_UNAVAILABLE: "that speaker cannot be used",
  TURN_MISSING: "no media path was found, and the server has no TURN server to relay the call (`calls.turn_urls`)",
  NO_MEDIA_PATH: "no media path was found: a device does not respond, or the TURN server cannot be reached",
  MEDIA_UNAVAILABLE: "the media server cannot be reached",
  AUDIO_BLOCKED: "the browser plays sound only after a click",
};

/** One object for each reason, so that snapshots stay equal. */
export const PROBLEMS = Object.fromEntries(
  Object.entries(MESSAGES).map(([reason, message]) => [reason, { reason, message }]),
) as Record<ProblemReason, Problem>;
