// What a device has in its store: unanswered sends, delivered cursors, the transport that worked. A store that fails is told of,
// and stops nothing.

import { fromBinary, toBinary } from "@bufbuild/protobuf";
import { base64Decode, base64Encode } from "@bufbuild/protobuf/wire";
import { type Send, SendSchema } from "../gen/stentor/v1/client_pb.js";
import type { EventKind } from "../gen/stentor/v1/event_pb.js";
import type { Memory } from "../link/dialer.js";
import type { Transport } from "../link/link.js";
import type { Store } from "./store.js";

const SEND = "send/";
/** Sends that need the outbox. A client without it leaves them in the store. */
const OUTBOX = "outbox/";
const CURSOR = "cursor/";
const TRANSPORT = "transport";

/** Begins the id of a queued upload in `files` of a pending send. */
export const QUEUED_FILE = "queued/";
/** The kind of a pending send that stands for an edit, a deletion or a reaction. No event has it. */
export const QUEUED_CHANGE = 255 as EventKind;

interface Entry {
  key: string;
  send: Send;
  place: number;
}

export class Kept implements Memory {
  /** By ticket, in the order in which they were written. */
  readonly sends: Map<string, Entry> = new Map();
  readonly cursors: Map<string, bigint> = new Map();
  #transport: Transport | undefined;
  #lastPlace = 0;
  #changes = new Map<string, string | undefined>();
  #saved: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(
    private readonly store: Store,
    private readonly onError: (error: unknown) => void,
    /** Sends are flushed to disk. */
    private readonly flushes = false,
    private readonly hasOutbox = false,
  ) {}

  async load(): Promise<void> {
    const values = (await this.store.load().catch(this.onError)) ?? new Map<string, string>();
    const sends: Entry[] = [];
    for (const [key, value] of values) {
      try {
        if (key === TRANSPORT) this.#transport = value as Transport;
        if (key.startsWith(CURSOR)) this.cursors.set(key.slice(CURSOR.length), BigInt.asUintN(64, BigInt(value)));
        if (!this.#isSend(key)) continue;
        const { place, send } = JSON.parse(value);
        sends.push({ key, place, send: fromBinary(SendSchema, base64Decode(send)) });
      } catch (error) {
        this.onError(error);
      }
    }
    sends.sort((a, b) => a.place - b.place);
    for (const entry of sends) this.sends.set(entry.key.slice(entry.key.indexOf("/") + 1), entry);
    this.#lastPlace = sends.at(-1)?.place ?? 0;
  }

  /** Resolves when the changes so far are saved, or have failed. */
  get saved(): Promise<void> {
    return this.#saved;
  }

  get transport(): Transport | undefined {
    return this.#transport;
  }

  set transport(transport: Transport | undefined) {
    if (transport !== this.#transport) this.#change(TRANSPORT, transport);
    this.#transport = transport;
  }

  putSend(ticket: string, send: Send): void {
    const needsOutbox = send.kind === QUEUED_CHANGE || send.files.some((file) => file.startsWith(QUEUED_FILE));
    const prefix = this.hasOutbox && needsOutbox ? OUTBOX : SEND;
    const { key, place } = this.sends.get(ticket) ?? { key: prefix + ticket, place: ++this.#lastPlace };
    this.sends.set(ticket, { key, send, place });
    this.#change(key, JSON.stringify({ place, send: base64Encode(toBinary(SendSchema, send)) }));
  }

  removeSend(ticket: string): void {
    const entry = this.sends.get(ticket);
    this.sends.delete(ticket);
    if (entry) this.#change(entry.key, undefined);
  }

  raiseCursor(conversation: string, seq: bigint): void {
    if (seq <= (this.cursors.get(conversation) ?? 0n)) return;
    this.cursors.set(conversation, seq);
    this.#change(CURSOR + conversation, String(seq));
  }

  removeCursor(conversation: string): void {
    if (this.cursors.delete(conversation)) this.#change(CURSOR + conversation, undefined);
  }

  /** Returns when everything is saved. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#saved;
    this.store.close?.();
  }

  #isSend(key: string): boolean {
    return key.startsWith(SEND) || (this.hasOutbox && key.startsWith(OUTBOX));
  }

  /** Changes of one turn are saved together. */
  #change(key: string, value: string | undefined): void {
    if (this.#isClosed) return;
    if (!this.#changes.size)
      this.#saved = Promise.resolve()
        .then(() => this.#save())
        .catch(this.onError);
    this.#changes.set(key, value);
  }

  #save(): Promise<void> {
    const changes = this.#changes;
    this.#changes = new Map();
    return this.store.save(changes, this.flushes && [...changes].some(([key, value]) => value && this.#isSend(key)));
  }
}

/** Whether `change` is a queued edit of a pending message. */
export function isEditOf(change: Send, { conversation, clientId }: Send): boolean {
  return change.kind === QUEUED_CHANGE && change.conversation === conversation && change.fields.pending === clientId;
}
