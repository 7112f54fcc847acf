// The WebRTC connection to one other device. Only one side ever makes offers, so they cannot collide. Microphone, camera and
// screen are negotiated once, and switched by `replaceTrack`.

import { Channel, type Segment } from "./channel.js";
import { type MediaHost, pathProblem, type RemoteMedia, type Source } from "./media.js";
import { Meter, type Stat } from "./meter.js";
import type { ProblemReason } from "./types.js";

/** In the order of the session description. */
const SOURCES: readonly Source[] = ["microphone", "camera", "screen"];
const RESTART_MS = { afterLoss: 1_000, least: 3_000, again: 10_000 };
/** With several peers, the camera is encoded for each, so it is scaled down to this. */
const MESH_LINES = 360;

interface Switches {
  muted: boolean;
  camera: boolean;
  screen: boolean;
}

/** Unknown fields are ignored. */
interface Message {
  description?: RTCSessionDescriptionInit;
  candidate?: RTCIceCandidateInit;
  sending?: Switches;
  /** Asks the side that offers for an ICE restart. */
  restart?: boolean;
}

export class Peer {
  readonly channel: Channel;
  readonly meter = new Meter();
  readonly #connection: RTCPeerConnection;
  readonly #streams: Partial<Record<Source, MediaStream>> = {};
  #theirs: Switches = { muted: false, camera: false, screen: false };
  #ours = "";
  #isOnlyPeer = true;
  #work: Promise<unknown> = Promise.resolve();
  #wasConnected = false;
  /** Since when there is no media path. */
  #lostAt: number | undefined = performance.now();
  #restartedAt = performance.now();

  constructor(
    private readonly host: MediaHost,
    private readonly offers: boolean,
    private configuration: RTCConfiguration,
    transmit: (segment: Segment) => void,
  ) {
    this.channel = new Channel(transmit, (message) => this.#queue(() => this.#receive(message as Message)));
    this.#connection = new RTCPeerConnection({ ...configuration, bundlePolicy: "max-bundle" });
    this.#connection.onicecandidate = ({ candidate }) => candidate && this.#send({ candidate: candidate.toJSON() });
    this.#connection.onconnectionstatechange = () => this.#stateChanged();
    if (!offers) return;
    for (const source of SOURCES) this.#connection.addTransceiver(source === "microphone" ? "audio" : "video");
    this.#queue(() => this.#describe());
  }

  get media(): RemoteMedia {
    const { muted, camera, screen } = this.#theirs;
    const isOpen = this.#lostAt === undefined;
    const trying = this.#wasConnected ? "reconnecting" : "connecting";
    const streams = this.#wasConnected ? this.#streams : {};
    return {
      connection: isOpen ? "connected" : this.#hasFailed ? "failed" : trying,
      muted,
      level: isOpen && !muted ? this.meter.heard.level : 0,
      quality: isOpen ? this.meter.quality : this.#wasConnected ? "poor" : "unknown",
      audio: streams.microphone,
      camera: camera ? streams.camera : undefined,
      screen: screen ? streams.screen : undefined,
    };
  }

  get problem(): ProblemReason | undefined {
    if (!this.#hasFailed) return undefined;
    // TURN would not help against a device that has crashed.
    const responds = this.#connection.remoteDescription && !this.channel.isStalled;
    return responds ? pathProblem(this.configuration) : "NO_MEDIA_PATH";
  }

  get #hasFailed(): boolean {
    return this.#lostAt !== undefined && performance.now() - this.#lostAt >= this.host.connectTimeoutMs;
  }

  /** New TURN credentials, for the next ICE restart. */
  configure(configuration: RTCConfiguration): void {
    this.configuration = configuration;
    this.#queue(() => this.#connection.setConfiguration({ ...this.#connection.getConfiguration(), ...configuration }));
  }

  update(isOnlyPeer: boolean): void {
    this.#isOnlyPeer = isOnlyPeer;
    this.#queue(() => this.#attach());
  }

  async tick(): Promise<void> {
    const now = performance.now();
    if (this.#lostAt !== undefined) {
      const isFirstTry = this.#wasConnected && this.#restartedAt < this.#lostAt;
      if (now >= (isFirstTry ? this.#lostAt + RESTART_MS.afterLoss : this.#restartedAt + RESTART_MS.again))
        this.restart();
      return;
    }
    const stats: Stat[] = [];
    (await this.stats()).forEach((stat) => void stats.push(stat));
    this.meter.sample(stats);
  }

  /** Looks for a new media path. The old one is used until then. */
  restart(): void {
    if (performance.now() - this.#restartedAt < RESTART_MS.least || this.channel.isStalled) return;
    this.#restartedAt = performance.now();
    if (!this.offers) this.#send({ restart: true });
    else this.#queue(() => this.#connection.signalingState === "stable" && this.#describe({ iceRestart: true }));
  }

  stats(): Promise<RTCStatsReport> {
    return this.#connection.getStats();
  }

  close(): void {
    this.channel.close();
    this.#connection.close();
  }

  #send(message: Message): void {
    this.channel.send(message);
  }

  /** A step that fails, such as for a malformed message, costs only this connection: it times out. */
  #queue(step: () => unknown): void {
    this.#work = this.#work.then(step).catch(() => {});
  }

  #stateChanged(): void {
    const isOpen = this.#connection.connectionState === "connected";
    this.#lostAt = isOpen ? undefined : (this.#lostAt ?? performance.now());
    this.#wasConnected ||= isOpen;
    if (isOpen) this.#queue(() => this.#attach());
    this.host.changed();
  }

  async #receive({ description, candidate, sending, restart }: Message): Promise<void> {
    if (sending) {
      this.#theirs = { muted: !!sending.muted, camera: !!sending.camera, screen: !!sending.screen };
      this.host.changed();
    }
    if (description?.type === (this.offers ? "answer" : "offer")) {
      await this.#connection.setRemoteDescription(description);
      if (!this.offers) await this.#describe();
    }
    if (candidate) await this.#connection.addIceCandidate(candidate);
    if (restart && this.offers) this.restart();
  }

  /** Sends an offer or an answer. */
  async #describe(options?: RTCOfferOptions): Promise<void> {
    const connection = this.#connection;
    for (const [source, transceiver] of this.#transceivers()) {
      transceiver.direction = "sendrecv";
      this.#streams[source] ??= new MediaStream([transceiver.receiver.track]);
    }
    const description = await (this.offers ? connection.createOffer(options) : connection.createAnswer());
    await connection.setLocalDescription(description);
    this.#send({ description: { type: description.type, sdp: description.sdp } });
    await this.#attach();
  }

  #transceivers(): [Source, RTCRtpTransceiver][] {
    const all = this.#connection.getTransceivers();
    return SOURCES.flatMap((source, index) => (all[index] ? [[source, all[index]]] : []));
  }

  /** Brings the senders and the other side up to date with what this device sends. */
  async #attach(): Promise<void> {
    const { tracks, muted } = this.host.sending;
    const sending = { muted, camera: !!tracks.camera, screen: !!tracks.screen };
    if (this.#ours !== JSON.stringify(sending)) this.#send({ sending });
    this.#ours = JSON.stringify(sending);
    for (const [source, { sender }] of this.#transceivers()) {
      const track = tracks[source] ?? null;
      if (sender.track !== track) await sender.replaceTrack(track);
      if (source === "camera" && track) await this.#scale(sender, track).catch(() => {});
    }
  }

  async #scale(sender: RTCRtpSender, track: MediaStreamTrack): Promise<void> {
    const { width = 0, height = 0 } = track.getSettings();
    const scale = this.#isOnlyPeer ? 1 : Math.max(Math.min(width, height) / MESH_LINES, 1);
    const parameters = sender.getParameters();
    const [encoding] = parameters.encodings;
    if (!encoding || (encoding.scaleResolutionDownBy ?? 1) === scale) return;
    encoding.scaleResolutionDownBy = scale;
    await sender.setParameters(parameters);
  }
}
