// What a call asks of the two ways to carry its media: peer to peer, and LiveKit.

import type { CallDevice, JoinCallResponse } from "../gen/stentor/v1/api_pb.js";
import type { Participant, ProblemReason, Quality } from "./types.js";

export type Source = "microphone" | "camera" | "screen";

/** What this device sends. A muted microphone keeps its track, which is disabled. */
export interface Sending {
  tracks: Partial<Record<Source, MediaStreamTrack>>;
  muted: boolean;
}

/** `level` is the volume from 0 to 1 while the device's user speaks, and otherwise 0. */
export interface Reading {
  level: number;
  quality: Quality;
}

export type RemoteMedia = Reading & Pick<Participant, "connection" | "muted" | "audio" | "camera" | "screen">;

export interface MediaHost {
  readonly self: CallDevice;
  readonly connectTimeoutMs: number;
  /** This device hides its address, also in a call that is not relay-only. */
  readonly relayOnly: boolean;
  readonly sending: Sending;
  readonly activeSpeaker: string | undefined;
  /** Something that `Media` reports may have changed. */
  changed(): void;
  /** Asks for new credentials, which arrive by `grant`. */
  renew(): void;
}

export interface Media {
  /** The first credentials, and those of each renewal. */
  grant(access: JoinCallResponse): void;
  /** The other devices that the server lists. Nobody else gets media, or is played. */
  setDevices(devices: readonly CallDevice[]): void;
  /** `sending` has changed. */
  update(): void;
  /** Runs a few times per second: measures, and acts on timeouts. */
  tick(): Promise<void>;
  remote(id: string): RemoteMedia | undefined;
  local(): Reading;
  problems(): ProblemReason[];
  stats(): Promise<RTCStatsReport[]>;
  close(): void;
}

/** No STUN or TURN server is contacted except those that the gateway names. */
export function configurationOf({ iceServers, call }: JoinCallResponse, relayOnly: boolean): RTCConfiguration {
  return {
    iceServers: iceServers.map(({ urls, username, credential }) =>
      username ? { urls, username, credential } : { urls },
    ),
    iceTransportPolicy: relayOnly || call?.relayOnly ? "relay" : "all",
  };
}

export function hasTurn(servers: readonly RTCIceServer[] = []): boolean {
  return servers.some(({ urls }) => [urls].flat().some((url) => /^turns?:/i.test(url)));
}

/** Why no media path was found, if the other side responds. */
export function pathProblem({ iceServers }: RTCConfiguration): ProblemReason {
  return hasTurn(iceServers) ? "NO_MEDIA_PATH" : "TURN_MISSING";
}
