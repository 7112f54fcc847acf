// This tab's part in one call. The server's list of devices decides everything: media flows only between listed devices, and
// stops as soon as this one is not listed.

import type { Client } from "../client.js";
import { describe, failure, StentorError } from "../error.js";
import type { CallKey } from "../gen/stentor/device/v1/device_pb.js";
import { type CallDevice, CallMode, type CallState, Calls, type JoinCallResponse } from "../gen/stentor/v1/api_pb.js";
import { Cell, stable } from "../stores/store.js";
import { Capture } from "./capture.js";
import { Lease } from "./lease.js";
import { hasTurn, type Media, type MediaHost } from "./media.js";
import { Mailbox, Mesh } from "./mesh.js";
import { nextSpeaker } from "./meter.js";
import { Playback } from "./playback.js";
import { PROBLEMS } from "./problems.js";
import { endReasonOf, NO_MEDIA, participantOf, phaseOf } from "./snapshot.js";
import type { Known, Tracker } from "./tracker.js";
import type {
  Call,
  CallManagerOptions,
  CallSnapshot,
  DeviceKind,
  EndReason,
  Participant,
  StartOptions,
} from "./types.js";

const TICK_MS = 400;
const CONNECT_TIMEOUT_MS = 15_000;
/** How long the event that tells why the call is over may lag behind a response. */
const REASON_WAIT_MS = 1_500;
const REMOVED = ["TOKEN_REVOKED", "USER_SUSPENDED", "DEVICE_SIGNED_OUT"];

export interface Context {
  client: Client;
  tracker: Tracker;
  options: CallManagerOptions;
}

/** This device in the server's list. */
interface Seat {
  self: CallDevice;
  lease: Lease;
  /** The last state that listed it, and that state's seq. */
  state: CallState;
  seq: bigint;
  access: JoinCallResponse;
}

export class ActiveCall implements Call {
  readonly subscribe: Call["subscribe"];
  readonly getSnapshot: Call["getSnapshot"];
  readonly #cell: Cell<CallSnapshot>;
  readonly #client: Client;
  readonly #known: Known;
  readonly #capture: Capture;
  readonly #playback = new Playback(() => this.#publish());
  readonly #mailbox: Mailbox;
  readonly #offs: (() => void)[];
  #seat: Seat | undefined;
  #media: Media | undefined;
  /** Set if the conversation is encrypted. */
  #keyOf: ((call: bigint) => Promise<CallKey>) | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #wasConnected = false;
  /** The media has stopped. The reason may follow a moment later. */
  #isStopped = false;
  #isEnding = false;
  #left: Promise<void> | undefined;

  constructor(
    private readonly context: Context,
    readonly conversation: string,
    readonly options: StartOptions,
  ) {
    const { client, tracker } = context;
    this.#client = client;
    this.#known = tracker.known.of(conversation);
    this.#mailbox = new Mailbox(client, conversation);
    const changed = (): void => {
      this.#media?.update();
      this.#publish();
    };
    this.#capture = new Capture(options, changed, context.options.camera);
    this.#cell = new Cell<CallSnapshot>({
      phase: "joining",
      state: undefined,
      ringing: false,
      answeredAtMs: undefined,
      local: this.#local(),
      remote: [],
      activeSpeaker: undefined,
      devices: this.#capture.devices,
      problems: [],
      endReason: undefined,
      error: undefined,
    });
    ({ subscribe: this.subscribe, getSnapshot: this.getSnapshot } = this.#cell);
    this.#offs = [
      this.#known.cell.subscribe(() => {}),
      tracker.on("change", (changed) => changed === conversation && this.#follow()),
      client.on("status", (status) => {
        if (status.state !== "closed") return;
        const { reason } = status.refusal;
        if (["CLOSED", "SIGNED_OUT"].includes(reason)) this.#finish("left");
        else this.#finish(REMOVED.includes(reason) ? "removed" : "failed", new StentorError(status.refusal));
      }),
    ];
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** Joins the call with this id, or starts one. */
  async enter(call: bigint | undefined): Promise<Call> {
    try {
      if (!("RTCPeerConnection" in globalThis)) throw failure("NO_WEBRTC", "calls need a browser with WebRTC");
      const [asks, opened] = [this.#capture.asks(), this.#capture.open()];
      const speaker = this.options.devices?.speaker;
      if (speaker) void opened.then(() => this.#playback.setSpeaker(speaker));
      // Nobody is rung while the user looks at a prompt.
      const [isAsking] = await Promise.all([asks, Promise.race([this.#secure(), this.#ended()])]);
      if (isAsking) await Promise.race([opened, this.#ended()]);
      if (!this.#isStopped) await this.#take(await this.#request(call));
    } catch (thrown) {
      const error = thrown instanceof StentorError ? thrown : failure("MEDIA_UNAVAILABLE", describe(thrown));
      this.#finish("failed", error);
      void this.#tellServer();
      throw error;
    }
    if (this.#left || !this.#seat) throw this.getSnapshot().error ?? failure("CLOSED", "the call was left");
    return this;
  }

  setMicrophone(on: boolean): Promise<void> {
    return this.#capture.setMicrophone(on);
  }

  setCamera(on: boolean): Promise<void> {
    return this.#capture.setVideo("camera", on);
  }

  setScreen(on: boolean): Promise<void> {
    return this.#capture.setVideo("screen", on);
  }

  async setDevice(kind: DeviceKind, id: string): Promise<void> {
    if (kind !== "speaker") return this.#capture.setDevice(kind, id);
    if (await this.#playback.setSpeaker(id)) this.#playback.problems.delete("SPEAKER_UNAVAILABLE");
    else this.#playback.problems.add("SPEAKER_UNAVAILABLE");
    this.#publish();
  }

  resumeAudio(): Promise<void> {
    return this.#playback.resume();
  }

  leave(): Promise<void> {
    if (this.#isStopped) return this.#left ?? Promise.resolve();
    this.#left = this.#tellServer();
    this.#finish("left");
    return this.#left;
  }

  async end(): Promise<void> {
    if (!this.#seat || this.#isStopped) return this.leave();
    this.#isEnding = true;
    try {
      const request = { conversation: this.conversation, call: this.#seat.state.call };
      this.context.tracker.accept(this.conversation, await this.#client.call(Calls.method.end, request));
      this.#finish("left");
    } finally {
      this.#isEnding = false;
    }
  }

  async remove(user: string): Promise<void> {
    if (!user) throw failure("BAD_ID", "no user is named");
    if (!this.#seat || this.#isStopped) throw failure("NOT_IN_CALL", "the device is not in the call");
    const request = { conversation: this.conversation, call: this.#seat.state.call, user };
    this.context.tracker.accept(this.conversation, await this.#client.call(Calls.method.leave, request));
  }

  async stats(): Promise<RTCStatsReport[]> {
    return this.#media?.stats() ?? [];
  }

  /** The page goes away. Returns this device's `joinedSeq`, with which the next page can resume. */
  suspend(): bigint | undefined {
    this.#seat?.lease.shorten();
    return this.#seat?.self.joinedSeq;
  }

  #ended(): Promise<void> {
    return new Promise((resolve) => (this.#isStopped ? resolve() : this.subscribe(() => this.#isStopped && resolve())));
  }

  /** In an encrypted conversation, brings the group up to date. A device that cannot encrypt rings nobody. */
  async #secure(): Promise<void> {
    const [client, { conversation }] = [this.#client, this];
    const encryption = await client.endpoint.encryption?.();
    if (!encryption && (await client.show({ conversation })).encrypted)
      throw failure(
        "ENCRYPTION_REQUIRED",
        "the conversation is encrypted, and the client lacks the option `encryption`",
      );
    if (!encryption || !(await encryption.isEncrypted(client, conversation))) return;
    this.#keyOf = (call) => encryption.callKey(client, conversation, call);
    await this.#keyOf(0n);
  }

  #request(call: bigint | undefined): Promise<JoinCallResponse> {
    const common = { conversation: this.conversation, leaseMs: this.context.options.leaseMs };
    if (call !== undefined) return this.#client.call(Calls.method.join, { ...common, call });
    const { video, relayOnly, peerToPeer, silent, ringMs } = this.options;
    return this.#client.call(Calls.method.start, { ...common, video, relayOnly, peerToPeer, silent, ringMs });
  }

  async #take(access: JoinCallResponse): Promise<void> {
    const { call: state, joinedSeq, seq } = access;
    const self = state?.devices.find((device) => device.joinedSeq === joinedSeq);
    if (!state || !self) throw failure("CALL_ENDED", "the call has ended");
    const { conversation, context } = this;
    const lease = new Lease(this.#client, { conversation, call: state.call, joinedSeq }, access.renewAfterMs, {
      renewed: (access) => this.#granted(access),
      lost: () => this.#lose(),
    });
    this.#seat = { self, lease, state, seq, access };
    if (this.#isStopped) {
      lease.close();
      return this.#tellServer();
    }
    if (this.options.relayOnly && !hasTurn(access.iceServers))
      throw failure("NO_TURN_SERVER", "hiding this device's address needs a TURN server, and none is configured");
    context.tracker.accept(conversation, access);
    const host = this.#host(self, lease);
    const livekit = state.mode === CallMode.LIVEKIT ? await import("./livekit.js") : undefined;
    // The conversation can have become encrypted before the join. A later switch ends the call.
    if (livekit && !this.#keyOf && (await this.#client.show({ conversation, linearizable: true })).encrypted)
      await this.#secure();
    const keyOf = this.#keyOf;
    const keys = keyOf && (await livekit?.FrameKeys.open(this.#client, conversation, () => keyOf(state.call)));
    if (this.#isStopped) return keys?.close();
    this.#offs.push(() => keys?.close());
    this.#media = livekit ? new livekit.LiveKit(host, keys) : new Mesh(host, this.#client, conversation, this.#mailbox);
    this.#media.grant(this.#seat.access);
    this.#follow();
    void this.#tick();
  }

  #host(self: CallDevice, lease: Lease): MediaHost {
    const { getSnapshot } = this;
    return {
      self,
      connectTimeoutMs: this.context.options.connectTimeoutMs ?? CONNECT_TIMEOUT_MS,
      relayOnly: !!this.options.relayOnly,
      sending: this.#capture,
      get activeSpeaker() {
        return getSnapshot().activeSpeaker;
      },
      changed: () => this.#publish(),
      renew: () => lease.renew(),
    };
  }

  #granted(access: JoinCallResponse): void {
    if (this.#seat) this.#seat.access = access;
    this.#media?.grant(access);
    this.context.tracker.accept(this.conversation, access);
  }

  /** Follows the server's state. */
  #follow(): void {
    const [seat, { state, seq }] = [this.#seat, this.#known];
    if (!seat) return;
    const isListed =
      state?.call === seat.state.call && state.devices.some((it) => it.joinedSeq === seat.self.joinedSeq);
    if (!isListed || this.#isStopped) {
      this.#lose();
      return;
    }
    const hasMoved = state.roomNo !== seat.state.roomNo && state.roomNo !== seat.access.call?.roomNo;
    Object.assign(seat, { state, seq });
    if (hasMoved) seat.lease.renew();
    try {
      this.#media?.setDevices(state.devices.filter(({ joinedSeq }) => joinedSeq !== seat.self.joinedSeq));
    } catch (error) {
      // The browser refuses the connection's configuration.
      void this.#tellServer();
      this.#finish("failed", failure("NO_WEBRTC", describe(error)));
    }
    this.#publish();
  }

  #lose(): void {
    const seat = this.#seat;
    if (!seat) return;
    const reason = this.#isEnding ? "left" : endReasonOf(this.#known, seat.state.call, seat.self, seat.seq);
    if (reason) {
      this.#finish(reason);
    } else if (!this.#isStopped) {
      this.#stop();
      const fallback = (): EndReason => (this.#known.state?.call === seat.state.call ? "timeout" : "ended");
      this.#timer = setTimeout(() => this.#finish(fallback()), REASON_WAIT_MS);
    }
  }

  async #tick(): Promise<void> {
    await this.#media?.tick();
    if (this.#isStopped) return;
    this.#timer = setTimeout(() => this.#tick(), TICK_MS);
    this.#publish();
    // Media that still flows goes on, since the server may be unreachable for everybody.
    if (this.#seat?.lease.isOverdue && this.getSnapshot().phase !== "connected") this.#finish("timeout");
  }

  async #tellServer(): Promise<void> {
    if (!this.#seat) return;
    const request = {
      conversation: this.conversation,
      call: this.#seat.state.call,
      joinedSeq: this.#seat.self.joinedSeq,
    };
    try {
      this.context.tracker.accept(this.conversation, await this.#client.call(Calls.method.leave, request));
    } catch {
      // The lease ends by itself.
    }
  }

  #stop(): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    clearTimeout(this.#timer);
    this.#seat?.lease.close();
    this.#mailbox.close();
    this.#media?.close();
    this.#media = undefined;
    this.#capture.close();
    this.#playback.setStreams([]);
  }

  #finish(endReason: EndReason, error?: StentorError): void {
    if (this.getSnapshot().endReason) return;
    this.#stop();
    clearTimeout(this.#timer);
    for (const off of this.#offs) off();
    const over = { ringing: false, local: this.#local(), remote: [], activeSpeaker: undefined, problems: [] };
    this.#cell.set({ ...this.getSnapshot(), ...over, phase: "ended", endReason, error });
  }

  #local(): Participant {
    const { streams, muted } = this.#capture;
    const shown = { muted, audio: streams.microphone, camera: streams.camera, screen: streams.screen };
    const who = this.#client.identity ?? { user: "", device: "" };
    return participantOf("local", who, { ...NO_MEDIA, ...this.#media?.local(), ...shown, connection: "connected" });
  }

  #publish(): void {
    if (this.#isStopped) return;
    const [before, seat] = [this.getSnapshot(), this.#seat];
    const levels = new Map<string, number>();
    const others = seat?.state.devices.filter(({ joinedSeq }) => joinedSeq !== seat.self.joinedSeq) ?? [];
    const remote = others.map((device) => {
      const id = String(device.joinedSeq);
      const media = this.#media?.remote(id) ?? NO_MEDIA;
      levels.set(id, media.level);
      const [old, now] = [before.remote.find((it) => it.id === id), participantOf(id, device, media)];
      return old ? stable(old, now) : now;
    });
    const phase = seat ? phaseOf(remote, this.#wasConnected) : "joining";
    this.#wasConnected = phase === "connected" || phase === "reconnecting";
    if (this.context.options.playAudio !== false) this.#playback.setStreams(remote.flatMap(({ audio }) => audio ?? []));
    const reasons = [
      ...this.#capture.problems.values(),
      ...(this.#media?.problems() ?? []),
      ...this.#playback.problems,
    ];
    const problems = [...new Set(reasons)].map((reason) => PROBLEMS[reason]);
    const after: CallSnapshot = {
      ...before,
      phase,
      state: seat?.state,
      ringing: !!seat && this.#rings(seat),
      answeredAtMs: before.answeredAtMs ?? this.#answeredAtMs(),
      local: stable(before.local, this.#local()),
      remote: stable(before.remote, remote),
      activeSpeaker: nextSpeaker(before.activeSpeaker, levels),
      devices: stable(before.devices, { ...this.#capture.devices, speaker: this.#playback.speaker }),
      problems: stable(before.problems, problems),
    };
    this.#cell.set(stable(before, after));
  }

  /** A call that rings and is not answered ends with its ringing. */
  #rings({ state, self }: Seat): boolean {
    if (state.answeredMs || state.startedBy !== self.user) return false;
    const { started } = this.#known;
    if (started?.call === state.call) return started.ringMs > 0n;
    return !this.options.silent && this.conversation.startsWith("direct/");
  }

  #answeredAtMs(): number | undefined {
    const [answeredMs, { status }] = [this.#seat?.state.answeredMs, this.#client];
    const offsetMs = (status.state === "online" && status.clockOffsetMs) || 0;
    return answeredMs ? Math.min(Number(answeredMs) - offsetMs, Date.now()) : undefined;
  }
}
