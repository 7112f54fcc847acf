// The public types of voice and video calls (docs/features/calls.md, "TypeScript SDK"). They are the same in both
// modes.

import type { StentorError } from "../error.js";
import type { CallState } from "../gen/stentor/v1/api_pb.js";
import type { ReadableStore } from "../stores/store.js";

/** What `CallManager` implements. */
export interface CallControl {
  /** The calls that ring for this user now, the oldest first. */
  readonly incoming: ReadableStore<readonly IncomingCall[]>;
  /** This tab's call, from `start` or `join` until it has ended. */
  readonly current: ReadableStore<Call | undefined>;
  /** The microphones, cameras and speakers. Their labels are empty until the user has allowed one. */
  readonly devices: ReadableStore<MediaDeviceLists>;
  /** The running call of a conversation, whether or not this device is in it. */
  running(conversation: string): ReadableStore<CallState | undefined>;
  /** Reads a conversation's call again. Needed only for a call event that arrived before the manager existed. */
  refresh(conversation: string): Promise<void>;
  /**
   * Starts a call, or joins the running one, and leaves `current`. The new call is `current` at once. Rejects with the server's
   * refusal, with `NO_WEBRTC`, or with `CLOSED` if `leave` came first.
   */
  start(conversation: string, options?: StartOptions): Promise<Call>;
  /** Answers a call or joins it late, like `start`. It never starts one: `CALL_ENDED`. */
  join(conversation: string, call: bigint, options?: JoinOptions): Promise<Call>;
  /** Stops the ringing on all devices of the user. */
  decline(conversation: string, call: bigint): Promise<void>;
  /** Joins the call that this tab was in before a reload, if its device is still listed. */
  resume(): Promise<Call | undefined>;
  /** Leaves `current` and stops listening. Call it before closing the client, or the others wait for the lease to end. */
  close(): Promise<void>;
}

export interface CallManagerOptions {
  /** What a call gets while this tab is in another one: `busy` (the default), or `ring`. */
  whenBusy?: "busy" | "ring";
  /** False: the application plays each participant's `audio` itself. */
  playAudio?: boolean;
  /** The device leaves if it cannot renew for this long: 3,000 to 90,000 (the default). */
  leaseMs?: number;
  /** How long a media path is tried before `NO_MEDIA_PATH` or `TURN_MISSING`; 15,000. */
  connectTimeoutMs?: number;
  /** Constraints of the camera; 1280 × 720 at 30 frames per second. */
  camera?: MediaTrackConstraints;
}

export interface JoinOptions {
  /** Turns the camera on. In `start`, it also makes the call a video call. */
  video?: boolean;
  /** Joins with the microphone off. */
  muted?: boolean;
  /**
   * Sends this device's media through TURN, which hides its address. A call that `start` begins is relay-only for everybody.
   * Without a TURN server: `NO_TURN_SERVER`.
   */
  relayOnly?: boolean;
  /** Preferred device ids. One that is missing is replaced by the default. */
  devices?: DeviceChoice;
}

/** The fields of `StartCallRequest`. */
export interface StartOptions extends JoinOptions {
  peerToPeer?: boolean;
  silent?: boolean;
  ringMs?: number;
}

export interface IncomingCall {
  readonly conversation: string;
  readonly call: bigint;
  /** The user who started it. */
  readonly from: string;
  readonly video: boolean;
}

export type DeviceKind = "microphone" | "camera" | "speaker";
export type DeviceChoice = Readonly<Partial<Record<DeviceKind, string>>>;
/** `speaker` is empty where the browser cannot choose one. */
export type MediaDeviceLists = Readonly<Record<DeviceKind, readonly { id: string; label: string }[]>>;

/** This tab's part in a call. The setters never reject: a failure appears in `problems`. */
export interface Call extends ReadableStore<CallSnapshot> {
  readonly conversation: string;
  setMicrophone(on: boolean): Promise<void>;
  /** Off releases the camera. */
  setCamera(on: boolean): Promise<void>;
  /** Call it from a click. A cancelled picker is no problem. */
  setScreen(on: boolean): Promise<void>;
  setDevice(kind: DeviceKind, id: string): Promise<void>;
  /** Call it from a click after `AUDIO_BLOCKED`. */
  resumeAudio(): Promise<void>;
  /** Stops the media at once, and resolves when the server knows or cannot be reached. */
  leave(): Promise<void>;
  /** Ends the call for everybody. Rejects with `PERMISSION_DENIED`. */
  end(): Promise<void>;
  /** Removes all devices of a user. Rejects with `PERMISSION_DENIED`. */
  remove(user: string): Promise<void>;
  /** WebRTC's statistics, one report for each connection or track. */
  stats(): Promise<RTCStatsReport[]>;
}

/**
 * `joining`: waits for the user's permission or for the server. `waiting`: no other device is in the call. `connecting`: no media
 * path is open yet. `reconnecting`: all paths are lost. `ended` is final.
 */
export type CallPhase = "joining" | "waiting" | "connecting" | "connected" | "reconnecting" | "ended";

/**
 * `left`: by `leave` or `end` here. `ended`: by somebody else. `missed`, `declined`, `busy`: nobody answered. `removed`: by a
 * moderator, a ban, a mute, a block or a revoked token. `timeout`: a lease ran out. `replaced`: another tab of this device has
 * joined. `failed`: see `error`.
 */
export type EndReason =
  "left" | "ended" | "missed" | "declined" | "busy" | "removed" | "timeout" | "replaced" | "failed";

export interface CallSnapshot {
  readonly phase: CallPhase;
  /** The server's last state of the call; none while `joining`. */
  readonly state: CallState | undefined;
  /** The call that this device has started still rings for the others, and nobody has answered. */
  readonly ringing: boolean;
  /** When a second user first joined, by this device's `Date.now()`. */
  readonly answeredAtMs: number | undefined;
  readonly local: Participant;
  /** The other devices, in the order of joining. */
  readonly remote: readonly Participant[];
  /** The `id` of the remote participant who speaks, or who spoke last. */
  readonly activeSpeaker: string | undefined;
  /** The ids of the devices in use. */
  readonly devices: DeviceChoice;
  /** What is wrong now. A problem disappears when it is solved. */
  readonly problems: readonly Problem[];
  readonly endReason: EndReason | undefined;
  readonly error: StentorError | undefined;
}

export type Quality = "unknown" | "good" | "fair" | "poor";

/** A device in a call. A stream keeps its identity while it is on. */
export interface Participant {
  /** Its `joinedSeq` in decimal; `local` for this device. */
  readonly id: string;
  readonly user: string;
  readonly device: string;
  readonly connection: "connecting" | "connected" | "reconnecting" | "failed";
  readonly muted: boolean;
  readonly speaking: boolean;
  readonly quality: Quality;
  /** The microphone. The SDK plays it. */
  readonly audio: MediaStream | undefined;
  /** None while it is off. Show it in a `<video muted autoplay playsinline>`. */
  readonly camera: MediaStream | undefined;
  readonly screen: MediaStream | undefined;
}

/**
 * `…_DENIED`: by the user or the browser. `…_UNAVAILABLE`: missing, unplugged or in use. `TURN_MISSING`: no media path was found,
 * and no TURN server is configured. `NO_MEDIA_PATH`: none was found in spite of TURN, or the other device does not respond.
 * `MEDIA_UNAVAILABLE`: LiveKit cannot be reached. `AUDIO_BLOCKED`: the browser plays sound only after a click.
 */
export type ProblemReason =
  | "MICROPHONE_DENIED"
  | "MICROPHONE_UNAVAILABLE"
  | "CAMERA_DENIED"
  | "CAMERA_UNAVAILABLE"
  | "SCREEN_UNAVAILABLE"
  | "SPEAKER_UNAVAILABLE"
  | "TURN_MISSING"
  | "NO_MEDIA_PATH"
  | "MEDIA_UNAVAILABLE"
  | "AUDIO_BLOCKED";

export interface Problem {
  readonly reason: ProblemReason;
  /** In English, for logs and simple applications. */
  readonly message: string;
}
