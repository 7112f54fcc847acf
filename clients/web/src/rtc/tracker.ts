// The running call of each conversation, as the server has last described it. An event never starts a ring: it only causes a
// read, so old calls stay silent during a catch-up. Of two descriptions, the one with the higher seq counts.

import type { Client } from "../client.js";
import { Emitter } from "../emitter.js";
import { type CallState, Calls } from "../gen/stentor/v1/api_pb.js";
import { type CallChange, CallStep, type Event } from "../gen/stentor/v1/event_pb.js";
import { max } from "../numbers.js";
import { Cell, Lazy } from "../stores/store.js";

const GONE = ["NOT_A_PARTICIPANT", "UNKNOWN_CONVERSATION", "BANNED"];
/** The longest ring, and some leeway. An earlier start needs no read. */
const RING_MS = 130_000;
const RETRY_MS = { first: 50, longest: 5_000 };
/** Devices that only watch a call read it this much later, so that many steps share a read. */
const WATCH_MS = { least: 500, spread: 2_500 };
/** A start moves its conversation to the top of the inbox. */
const INBOX_ENTRIES = 20;

/** What is known of one conversation. */
export class Known {
  readonly cell: Cell<CallState | undefined>;
  /** The last event that `cell` reflects. */
  seq = 0n;
  /** By `Date.now()`. */
  ringsUntilMs = 0;
  /** The refusal that has ended this user's access. */
  refusal: string | undefined;
  /** The last start and end, and the last leaving of a device of this user. */
  started: CallChange | undefined;
  ended: CallChange | undefined;
  left: Event | undefined;
  /** The last call event of the stream. */
  wanted = 0n;
  reading: Promise<void> | undefined;
  retry: ReturnType<typeof setTimeout> | undefined;

  constructor(start: () => void) {
    this.cell = new Cell<CallState | undefined>(undefined, start);
  }

  get state(): CallState | undefined {
    return this.cell.getSnapshot();
  }

  /** Whether its events cause reads. In a large channel, most devices need none. */
  get isWatched(): boolean {
    return this.cell.isActive || this.ringsUntilMs > Date.now() || !!this.reading || !!this.retry;
  }
}

export class Tracker extends Emitter<{ change: [conversation: string] }> {
  readonly known = new Lazy((conversation) => new Known(() => this.#readSoon(conversation)));
  readonly #offs: (() => void)[];
  #needsScan = true;
  #isClosed = false;

  constructor(private readonly client: Client) {
    super();
    this.#offs = [
      client.on("event", (event, conversation) => event.call && this.#event(conversation, event, event.call)),
      client.on("ended", (conversation, { reason }) => this.#streamEnded(conversation, reason)),
      client.on("skipped", (conversation) => {
        if (this.known.get(conversation)?.isWatched) this.#readSoon(conversation);
        else this.#needsScan = true;
      }),
      client.on("status", (status) => {
        if (status.state !== "online" || !(status.upToDate || status.delayed)) return;
        for (const [conversation, known] of this.known) if (known.isWatched) this.#readSoon(conversation);
        void this.#scan();
      }),
    ];
    if (client.status.state === "online") void this.#scan();
  }

  accept(conversation: string, { call, seq }: { call?: CallState | undefined; seq: bigint }): void {
    const known = this.known.of(conversation);
    if (seq < known.seq || this.#isClosed) return;
    known.seq = seq;
    known.refusal = undefined;
    this.#set(conversation, call);
    if (known.retry && this.#takesPart(known)) this.#readSoon(conversation);
  }

  /** Reads a conversation's call. It never rejects, and retries by itself while that can help. */
  read(conversation: string, attempt = 0): Promise<void> {
    const known = this.known.of(conversation);
    clearTimeout(known.retry);
    known.retry = undefined;
    known.reading ??= this.#get(conversation, known).then((isDone) => {
      known.reading = undefined;
      if (isDone || this.#isClosed) return;
      const delayMs = Math.min(RETRY_MS.first * (2 ** attempt - 1), RETRY_MS.longest);
      known.retry = setTimeout(() => this.read(conversation, attempt + 1), delayMs);
    });
    return known.reading;
  }

  close(): void {
    this.#isClosed = true;
    for (const off of this.#offs) off();
    for (const known of this.known.values()) clearTimeout(known.retry);
  }

  #readSoon(conversation: string): void {
    queueMicrotask(() => this.#isClosed || this.read(conversation));
  }

  async #get(conversation: string, known: Known): Promise<boolean> {
    try {
      this.accept(conversation, await this.client.call(Calls.method.get, { conversation }));
      return known.seq >= known.wanted;
    } catch (error) {
      const { reason, retryable } = Object(error);
      if (GONE.includes(reason)) this.#streamEnded(conversation, reason);
      return !retryable;
    }
  }

  /** Finds calls whose start this device has received earlier, as before a reload, or has skipped. */
  async #scan(): Promise<void> {
    if (!this.#needsScan) return;
    this.#needsScan = false;
    try {
      for (const { conversation } of (await this.client.inbox({ limit: INBOX_ENTRIES })).entries)
        if (conversation?.call) this.#readSoon(conversation.conversation);
    } catch {
      this.#needsScan = true;
    }
  }

  #event(conversation: string, event: Event, change: CallChange): void {
    const known = this.known.of(conversation);
    known.wanted = max(known.wanted, event.seq);
    if (change.step === CallStep.STARTED) known.started = change;
    if (change.step === CallStep.ENDED) known.ended = change;
    // Where subscribers are concealed, the subject is empty for everybody.
    if (change.step === CallStep.LEFT && [this.client.identity?.user, ""].includes(event.subject)) known.left = event;
    if (event.seq <= known.seq) this.emit("change", conversation);
    else if (change.step === CallStep.ENDED) this.accept(conversation, { seq: event.seq });
    else if (known.isWatched && known.state?.call === change.call && !this.#takesPart(known))
      known.retry ??= setTimeout(() => this.read(conversation), WATCH_MS.least + Math.random() * WATCH_MS.spread);
    else if (known.isWatched || this.#mayRing(event, change)) this.#readSoon(conversation);
    else this.#set(conversation, undefined);
  }

  /** Whether the user is in the call, or is being rung. */
  #takesPart({ state, ringsUntilMs }: Known): boolean {
    return ringsUntilMs > Date.now() || !!state?.devices.some(({ user }) => user === this.client.identity?.user);
  }

  #mayRing({ timeMs }: Event, { ringMs }: CallChange): boolean {
    const { status } = this.client;
    const nowMs = Date.now() + ((status.state === "online" && status.clockOffsetMs) || 0);
    return ringMs > 0n && nowMs - Number(timeMs) < RING_MS;
  }

  #streamEnded(conversation: string, reason: string): void {
    const known = this.known.get(conversation);
    // After a restore, the conversation's seqs can be lower than before.
    if (!known || !(GONE.includes(reason) || reason === "CURSOR_BEYOND_HEAD")) return;
    if (!GONE.includes(reason)) known.seq = 0n;
    known.wanted = 0n;
    known.refusal = reason;
    this.#set(conversation, undefined);
  }

  #set(conversation: string, call: CallState | undefined): void {
    const known = this.known.of(conversation);
    known.ringsUntilMs = call?.ringsForMs ? Date.now() + Number(call.ringsForMs) : 0;
    known.cell.set(call);
    this.emit("change", conversation);
  }
}
