// Media through LiveKit. This module and `livekit-client` are loaded only for such a call.
//
// LiveKit cannot revoke a token, so its list of participants is not trusted: only the devices that Stentor lists may subscribe,
// and only they are played.

import {
  ConnectionError,
  ConnectionErrorReason,
  ConnectionQuality,
  ConnectionState,
  LocalAudioTrack,
  LocalVideoTrack,
  type Participant,
  type RemoteTrackPublication,
  Room,
  RoomEvent,
  Track,
  VideoQuality,
} from "livekit-client";
import type { CallDevice, JoinCallResponse } from "../gen/stentor/v1/api_pb.js";
import { type FrameKeys, frameWorker } from "./frame-keys.js";
import {
  configurationOf,
  type Media,
  type MediaHost,
  pathProblem,
  type Reading,
  type RemoteMedia,
  type Source,
} from "./media.js";
import type { ProblemReason, Quality } from "./types.js";

export { FrameKeys } from "./frame-keys.js";

const SOURCES = {
  microphone: Track.Source.Microphone,
  camera: Track.Source.Camera,
  screen: Track.Source.ScreenShare,
} as const;
const QUALITIES: Partial<Record<ConnectionQuality, Quality>> = {
  [ConnectionQuality.Excellent]: "good",
  [ConnectionQuality.Good]: "fair",
  [ConnectionQuality.Poor]: "poor",
  [ConnectionQuality.Lost]: "poor",
};
const CHANGES = [
  RoomEvent.ConnectionStateChanged,
  RoomEvent.ParticipantConnected,
  RoomEvent.ParticipantDisconnected,
  RoomEvent.TrackPublished,
  RoomEvent.TrackUnpublished,
  RoomEvent.TrackSubscribed,
  RoomEvent.TrackUnsubscribed,
  RoomEvent.TrackMuted,
  RoomEvent.TrackUnmuted,
  RoomEvent.ActiveSpeakersChanged,
] as const;
/** Cameras that are received at once: those of the latest speakers. */
const CAMERAS = 16;
const RETRY_MS = { first: 500, longest: 10_000 };

/** One stay in one room. */
interface Stay {
  room: Room;
  roomNo: number;
  /** Of an encrypted call. */
  worker: Worker | undefined;
  /** The devices of an encrypted call for which LiveKit has announced a plain track. Their frames would not be checked. */
  plain: Set<string>;
  /** LiveKit gets clones, since it stops and enables tracks by itself. */
  published: Partial<Record<Source, { original: MediaStreamTrack; track: LocalAudioTrack | LocalVideoTrack }>>;
  /** Connecting, then publishing, one step at a time. */
  work: Promise<unknown>;
}

export class LiveKit implements Media {
  #stay: Stay | undefined;
  /** The ids of the listed devices, the latest speakers first. */
  #listed: string[] = [];
  /** Those that have been in a room together with this device. */
  readonly #met = new Set<string>();
  readonly #streams = new WeakMap<MediaStreamTrack, MediaStream>();
  #failure: ProblemReason | undefined;
  #lostAt: number | undefined = performance.now();
  #attempts = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly host: MediaHost,
    /** Of an encrypted call. */
    private readonly keys?: FrameKeys,
  ) {}

  grant(access: JoinCallResponse): void {
    const roomNo = access.call?.roomNo ?? 0;
    if (!access.livekit || this.#stay?.roomNo === roomNo) return;
    this.close();
    const encryption = this.keys && { keyProvider: this.keys, worker: frameWorker() };
    const room = new Room({ dynacast: true, disconnectOnPageLeave: false, encryption });
    const rtcConfig = configurationOf(access, this.host.relayOnly);
    const options = { autoSubscribe: false, rtcConfig, peerConnectionTimeout: this.host.connectTimeoutMs };
    const stay: Stay = {
      room,
      roomNo,
      worker: encryption?.worker,
      plain: new Set(),
      published: {},
      work: Promise.resolve(),
    };
    this.#stay = stay;
    for (const change of CHANGES) room.on(change, () => queueMicrotask(() => this.#changed(stay)));
    room.on(RoomEvent.TrackPublished, () => this.#notePlain(stay));
    const { url, token } = access.livekit;
    this.#queue(stay, async () => {
      let isReached = false;
      room.once(RoomEvent.SignalConnected, () => {
        isReached = true;
      });
      try {
        if (encryption) await room.setE2EEEnabled(true);
        await room.connect(url, token, options);
      } catch (error) {
        // The room is gone when the call has just moved or ended.
        const isRefused = error instanceof ConnectionError && error.reason === ConnectionErrorReason.NotAllowed;
        if (this.#stay === stay && !isRefused) this.#failure = isReached ? pathProblem(rtcConfig) : "MEDIA_UNAVAILABLE";
        throw error;
      }
      room.on(RoomEvent.Disconnected, () => this.#retry(stay));
      this.#permit(stay);
    });
    this.update();
  }

  setDevices(devices: readonly CallDevice[]): void {
    const ids = devices.map(({ joinedSeq }) => String(joinedSeq));
    const kept = this.#listed.filter((id) => ids.includes(id));
    if (kept.length === ids.length && kept.length === this.#listed.length) return;
    this.#listed = [...new Set([...kept, ...ids])];
    this.keys?.refresh();
    for (const id of this.#met) if (!ids.includes(id)) this.#met.delete(id);
    const stay = this.#stay;
    if (!stay || [ConnectionState.Disconnected, ConnectionState.Connecting].includes(stay.room.state)) return;
    this.#permit(stay);
    this.#subscribe(stay);
  }

  update(): void {
    const stay = this.#stay;
    if (!stay) return;
    const { tracks, muted } = this.host.sending;
    for (const source of Object.keys(SOURCES) as Source[]) this.#publish(stay, source, tracks[source]);
    const microphone = stay.published.microphone?.track;
    // `isMuted` lags behind an earlier call, so it cannot tell whether this one is needed.
    if (microphone) (muted ? microphone.mute() : microphone.unmute()).catch(() => {});
  }

  async tick(): Promise<void> {
    const speaker = this.host.activeSpeaker;
    if (speaker && this.#listed.includes(speaker)) this.#listed = [...new Set([speaker, ...this.#listed])];
    if (this.#stay) this.#subscribe(this.#stay);
  }

  remote(id: string): RemoteMedia {
    const other = this.#stay?.room.remoteParticipants.get(id);
    const stream = (source: Source): MediaStream | undefined => {
      const publication = other?.getTrackPublication(SOURCES[source]);
      const track = publication?.track?.mediaStreamTrack;
      if (!track || (publication.isMuted && source !== "microphone")) return undefined;
      if (!this.#streams.has(track)) this.#streams.set(track, new MediaStream([track]));
      return this.#streams.get(track);
    };
    const trying = this.#met.has(id) ? "reconnecting" : "connecting";
    return {
      ...readingOf(other),
      connection: other && this.#lostAt === undefined ? "connected" : this.problems().length ? "failed" : trying,
      muted: !!other && !other.isMicrophoneEnabled,
      audio: stream("microphone"),
      camera: stream("camera"),
      screen: stream("screen"),
    };
  }

  local(): Reading {
    return readingOf(this.#stay?.room.localParticipant);
  }

  problems(): ProblemReason[] {
    if (this.#lostAt === undefined) return [];
    const isLate = performance.now() - this.#lostAt >= this.host.connectTimeoutMs;
    const isTrying = this.#stay?.room.state === ConnectionState.Connecting;
    // An attempt that still runs has not shown yet whether LiveKit or the path is at fault.
    return this.#failure ? [this.#failure] : isLate && (!isTrying || this.#attempts) ? ["MEDIA_UNAVAILABLE"] : [];
  }

  async stats(): Promise<RTCStatsReport[]> {
    const others = [...(this.#stay?.room.remoteParticipants.values() ?? [])];
    const tracks = [
      ...Object.values(this.#stay?.published ?? {}).map(({ track }) => track),
      ...others.flatMap((other) => [...other.trackPublications.values()].flatMap(({ track }) => track ?? [])),
    ];
    return (await Promise.all(tracks.map((track) => track.getRTCStatsReport()))).flatMap((report) => report ?? []);
  }

  close(): void {
    const stay = this.#stay;
    clearTimeout(this.#timer);
    this.#stay = undefined;
    this.#lostAt ??= performance.now();
    for (const { track } of Object.values(stay?.published ?? {})) track.stop();
    stay?.room
      .disconnect()
      .catch(() => {})
      .finally(() => stay.worker?.terminate());
  }

  #queue(stay: Stay, step: () => Promise<unknown>): void {
    stay.work = stay.work.then(() => this.#stay === stay && step()).catch(() => this.#retry(stay));
  }

  /** LiveKit's own reconnect has given up, or the room is gone. A renewal brings a token for the present one. */
  #retry(stay: Stay): void {
    if (this.#stay !== stay) return;
    this.close();
    const delayMs = Math.min(RETRY_MS.first * 2 ** this.#attempts++, RETRY_MS.longest);
    this.#timer = setTimeout(() => this.host.renew(), delayMs * (0.5 + Math.random()));
    this.host.changed();
  }

  #changed(stay: Stay): void {
    if (this.#stay !== stay) return;
    if (stay.room.state === ConnectionState.Connected) {
      [this.#lostAt, this.#failure, this.#attempts] = [undefined, undefined, 0];
    } else {
      this.#lostAt ??= performance.now();
    }
    this.#subscribe(stay);
    this.host.changed();
  }

  #permit({ room }: Stay): void {
    const permissions = this.#listed.map((participantIdentity) => ({ participantIdentity, allowAll: true }));
    room.localParticipant.setTrackSubscriptionPermissions(false, permissions);
  }

  #publish(stay: Stay, source: Source, original: MediaStreamTrack | undefined): void {
    const [before, { localParticipant }] = [stay.published[source], stay.room];
    if (before?.original === original) return;
    delete stay.published[source];
    before?.track.stop();
    if (before) this.#queue(stay, () => localParticipant.unpublishTrack(before.track));
    if (!original) return;
    const track = new (source === "microphone" ? LocalAudioTrack : LocalVideoTrack)(original.clone(), undefined, true);
    stay.published[source] = { original, track };
    this.#queue(stay, async () => {
      const isWanted = (): boolean => stay.published[source]?.track === track;
      if (!isWanted()) return;
      await localParticipant.publishTrack(track, { source: SOURCES[source] }).catch((error) => {
        if (isWanted()) throw error;
      });
    });
  }

  #notePlain({ room, worker, plain }: Stay): void {
    for (const [id, other] of worker ? room.remoteParticipants : [])
      for (const { isEncrypted } of other.trackPublications.values()) if (!isEncrypted) plain.add(id);
  }

  #subscribe(stay: Stay): void {
    const { room, plain } = stay;
    this.#notePlain(stay);
    if (room.state !== ConnectionState.Connected) return;
    const others = room.remoteParticipants;
    const filmed = this.#listed.filter((id) => others.get(id)?.isCameraEnabled && !plain.has(id)).slice(0, CAMERAS);
    const usual = filmed.length > 4 ? VideoQuality.LOW : filmed.length > 1 ? VideoQuality.MEDIUM : VideoQuality.HIGH;
    for (const [id, other] of others) {
      const isListed = this.#listed.includes(id);
      if (isListed) this.#met.add(id);
      for (const publication of other.trackPublications.values()) {
        if (publication.source !== Track.Source.Camera) receive(publication, isListed && !plain.has(id));
        else receive(publication, filmed.includes(id), id === this.host.activeSpeaker ? VideoQuality.HIGH : usual);
      }
    }
  }
}

function receive(publication: RemoteTrackPublication, isWanted: boolean, quality?: VideoQuality): void {
  if (publication.isDesired !== isWanted) publication.setSubscribed(isWanted);
  if (isWanted && publication.track && quality !== undefined) publication.setVideoQuality(quality);
}

function readingOf(participant: Participant | undefined): Reading {
  if (!participant) return { level: 0, quality: "unknown" };
  const level = participant.isSpeaking ? participant.audioLevel : 0;
  return { level, quality: QUALITIES[participant.connectionQuality] ?? "unknown" };
}
