// What a device has in its store: unanswered sends, delivered cursors, the transport that worked. A store that fails is told of,
// and stops nothing.

import { fromBinary, toBinary } from "@bufbuild/protobuf";
import { base64Decode, base64Encode } from "@bufbuild/protobuf/wire";
import { type Send, SendSchema } from "../gen/stentor/v1/client_pb.js";
import type { Memory } from "../link/dialer.js";
import type { Transport } from "../link/link.js";
import type { Store } from "./store.js";

const SEND = "send/";
const CURSOR = "cursor/";
const TRANSPORT = "transport";

export class Kept implements Memory {
  /** By ticket, in the order in which they were written. */
  readonly sends: Map<string, { send: Send; place: number }> = new Map();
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
  ) {}

  async load(): Promise<void> {
    const values = (await this.store.load().catch(this.onError)) ?? new Map<string, string>();
    const sends: { ticket: string; send: Send; place: number }[] = [];
    for (const [key, value] of values) {
      try {
        if (key === TRANSPORT) this.#transport = value as Transport;
        if (key.startsWith(CURSOR)) this.cursors.set(key.slice(CURSOR.length), BigInt.asUintN(64, BigInt(value)));
        if (!key.startsWith(SEND)) continue;
        const { place, send } = JSON.parse(value);
        sends.push({
          ticket: key.slice(SEND.length),
          place,
          send: fromBinary(SendSchema, base64Decode(send)),
        });
      } catch (error) {
        this.onError(error);
      }
    }
    for (const { ticket, ...entry } of sends.sort((a, b) => a.place - b.place)) this.sends.set(ticket, entry);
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
    const place = this.sends.get(ticket)?.place ?? ++this.#lastPlace;
    this.sends.set(ticket, { send, place });
    this.#change(SEND + ticket, JSON.stringify({ place, send: base64Encode(toBinary(SendSchema, send)) }));
  }

  removeSend(ticket: string): void {
    if (this.sends.delete(ticket)) this.#change(SEND + ticket, undefined);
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
    return this.store.save(changes, this.flushes && [...changes].some(([key, value]) => value && key.startsWith(SEND)));
  }
}
