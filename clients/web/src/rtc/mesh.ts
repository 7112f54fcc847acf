// Peer-to-peer media: one connection to each device that the server lists, and to no other.

import type { Client } from "../client.js";
import type { CallDevice, JoinCallResponse } from "../gen/stentor/v1/api_pb.js";
import type { Signaled } from "../gen/stentor/v1/client_pb.js";
import { CONTENT_TYPE, decodePacket, encodePacket, type Segment } from "./channel.js";
import { configurationOf, type Media, type MediaHost, type Reading, type RemoteMedia } from "./media.js";
import { bestOf } from "./meter.js";
import { Peer } from "./peer.js";
import type { ProblemReason } from "./types.js";

/** Signals that are kept until their sender is listed. */
const EARLY_SIGNALS = 16;

/** Receives a conversation's call signals from before the join, since an offer can overtake the server's response. */
export class Mailbox {
  readonly close: () => void;
  #early: Signaled[] = [];
  #take: (signal: Signaled) => boolean = () => false;

  constructor(client: Client, conversation: string) {
    this.close = client.on("signal", (signal) => {
      if (signal.conversation === conversation && signal.contentType === CONTENT_TYPE && !this.#take(signal))
        this.#early = [...this.#early, signal].slice(-EARLY_SIGNALS);
    });
  }

  /** Offers the kept signals and all later ones to `take`, which returns false for those that it cannot place yet. */
  deliver(take: (signal: Signaled) => boolean): void {
    this.#take = take;
    this.#early = this.#early.filter((signal) => !take(signal));
  }
}

export class Mesh implements Media {
  readonly #peers = new Map<string, { device: CallDevice; peer: Peer }>();
  readonly #stop = new AbortController();
  #configuration: RTCConfiguration = {};

  constructor(
    private readonly host: MediaHost,
    private readonly client: Client,
    private readonly conversation: string,
    private readonly mailbox: Mailbox,
  ) {
    const { signal } = this.#stop;
    const restart = (): void => {
      for (const peer of this.#all) peer.restart();
    };
    addEventListener("online", restart, { signal });
    const off = client.on("status", ({ state }) => {
      if (state === "online") for (const peer of this.#all) peer.channel.retry();
    });
    signal.addEventListener("abort", off);
  }

  get #all(): Peer[] {
    return [...this.#peers.values()].map(({ peer }) => peer);
  }

  grant(access: JoinCallResponse): void {
    this.#configuration = configurationOf(access, this.host.relayOnly);
    for (const peer of this.#all) peer.configure(this.#configuration);
  }

  setDevices(devices: readonly CallDevice[]): void {
    const listed = new Map(devices.map((device) => [String(device.joinedSeq), device]));
    for (const [id, { peer }] of this.#peers) {
      if (listed.has(id)) continue;
      peer.close();
      this.#peers.delete(id);
    }
    for (const [id, device] of listed) {
      if (!this.#peers.has(id)) this.#peers.set(id, { device, peer: this.#connect(device) });
    }
    this.mailbox.deliver((signal) => this.#receive(signal));
    this.update();
  }

  update(): void {
    for (const peer of this.#all) peer.update(this.#peers.size === 1);
  }

  async tick(): Promise<void> {
    await Promise.allSettled(this.#all.map((peer) => peer.tick()));
  }

  remote(id: string): RemoteMedia | undefined {
    return this.#peers.get(id)?.peer.media;
  }

  local(): Reading {
    const open = this.#all.filter(({ media }) => media.connection === "connected");
    return {
      level: Math.max(0, ...open.map(({ meter }) => meter.spoken.level)),
      quality: bestOf(this.#all.map(({ media }) => media.quality)),
    };
  }

  problems(): ProblemReason[] {
    return this.#all.flatMap(({ problem }) => problem ?? []);
  }

  stats(): Promise<RTCStatsReport[]> {
    return Promise.all(this.#all.map((peer) => peer.stats()));
  }

  close(): void {
    this.#stop.abort();
    this.setDevices([]);
  }

  #connect({ user, device, joinedSeq }: CallDevice): Peer {
    const { self } = this.host;
    const transmit = (segment: Segment): void => {
      const body = encodePacket({ from: self.joinedSeq, to: joinedSeq, ...segment });
      this.client.signal(this.conversation, CONTENT_TYPE, body, { toUser: user, toDevice: device });
    };
    const offers = self.user === user ? self.device < device : self.user < user;
    return new Peer(this.host, offers, this.#configuration, transmit);
  }

  #receive({ user, device, body }: Signaled): boolean {
    const packet = decodePacket(body);
    if (packet?.to !== this.host.self.joinedSeq) return true;
    const listed = this.#peers.get(String(packet.from));
    // The gateway vouches for `user` and `device`; the packet's own claim counts for nothing.
    if (listed?.device.user === user && listed.device.device === device) listed.peer.channel.receive(packet);
    return !!listed;
  }
}
