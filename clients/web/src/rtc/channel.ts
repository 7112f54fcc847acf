// Reliable, ordered messages between two devices, over signals that can be lost
// (docs/features/calls.md, "Peer-to-peer protocol").
//
// Messages are lines of JSON. One packet of that byte stream is in flight at a time, so whatever is written meanwhile shares
// the next one. That keeps a call far below the signal rate and the receiver's queue.

import { concat } from "../wire/frames.js";

export const CONTENT_TYPE = "application/x-stentor-call";
const HEADER_BYTES = 24;
/** A signal has at most 16 KiB. */
const PAYLOAD_BYTES = 15_000;
const MESSAGE_BYTES = 256 * 1024;
const RETRY_MS = { first: 250, longest: 3_000 };
/** After this many attempts without an acknowledgement, the other device counts as unresponsive. */
const STALLED_ATTEMPTS = 4;
const NEWLINE = 10;

export interface Packet {
  /** The `joinedSeq` of both devices, which no other joining in the conversation shares. */
  from: bigint;
  to: bigint;
  /** From 1; 0 in a bare acknowledgement. */
  number: number;
  /** The last number that the sender has received. */
  ack: number;
  payload: Uint8Array;
}

export function encodePacket({ from, to, number, ack, payload }: Packet): Uint8Array {
  const bytes = concat([new Uint8Array(HEADER_BYTES), payload]);
  const view = new DataView(bytes.buffer);
  view.setBigUint64(0, from, true);
  view.setBigUint64(8, to, true);
  view.setUint32(16, number, true);
  view.setUint32(20, ack, true);
  return bytes;
}

export function decodePacket(bytes: Uint8Array): Packet | undefined {
  if (bytes.length < HEADER_BYTES) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  return {
    from: view.getBigUint64(0, true),
    to: view.getBigUint64(8, true),
    number: view.getUint32(16, true),
    ack: view.getUint32(20, true),
    payload: bytes.subarray(HEADER_BYTES),
  };
}

export type Segment = Omit<Packet, "from" | "to">;

export class Channel {
  #unsent: Uint8Array = new Uint8Array();
  #inFlight: Uint8Array | undefined;
  #sent = 0;
  #attempts = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #received = 0;
  #owesAck = false;
  /** The start of the next message; undefined while the rest of an oversized one is skipped. */
  #partial: Uint8Array | undefined = new Uint8Array();
  #isClosed = false;

  constructor(
    private readonly transmit: (segment: Segment) => void,
    private readonly deliver: (message: unknown) => void,
  ) {}

  get isStalled(): boolean {
    return this.#attempts >= STALLED_ATTEMPTS;
  }

  send(message: object): void {
    this.#unsent = concat([this.#unsent, new TextEncoder().encode(`${JSON.stringify(message)}\n`)]);
    queueMicrotask(() => this.#flush());
  }

  receive({ number, ack, payload }: Segment): void {
    if (this.#isClosed) return;
    if (this.#inFlight && ack === this.#sent) {
      clearTimeout(this.#timer);
      this.#inFlight = undefined;
      this.#attempts = 0;
    }
    // A repeat means that the acknowledgement was lost.
    this.#owesAck ||= number > 0;
    if (number === this.#received + 1) {
      this.#received = number;
      this.#read(payload);
    }
    this.#flush();
  }

  /** Repeats the packet in flight now, as after a reconnect. */
  retry(): void {
    if (!this.#inFlight || this.#isClosed) return;
    clearTimeout(this.#timer);
    const delayMs = Math.min(RETRY_MS.first * 2 ** this.#attempts++, RETRY_MS.longest);
    this.#timer = setTimeout(() => this.retry(), delayMs * (1 + Math.random() / 2));
    this.#transmit(this.#sent, this.#inFlight);
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
  }

  #flush(): void {
    if (this.#isClosed) return;
    if (!this.#inFlight && this.#unsent.length) {
      this.#inFlight = this.#unsent.subarray(0, PAYLOAD_BYTES);
      this.#unsent = this.#unsent.subarray(PAYLOAD_BYTES);
      this.#sent++;
      this.retry();
    } else if (this.#owesAck) {
      this.#transmit(0, new Uint8Array());
    }
  }

  #transmit(number: number, payload: Uint8Array): void {
    this.#owesAck = false;
    this.transmit({ number, ack: this.#received, payload });
  }

  #read(payload: Uint8Array): void {
    for (let rest = payload; rest.length;) {
      const end = rest.indexOf(NEWLINE);
      const line = this.#partial && concat([this.#partial, end < 0 ? rest : rest.subarray(0, end)]);
      this.#partial = line && line.length <= MESSAGE_BYTES ? line : undefined;
      if (end < 0) return;
      const message = this.#partial && parse(this.#partial);
      this.#partial = new Uint8Array();
      rest = rest.subarray(end + 1);
      if (message) this.deliver(message);
    }
  }
}

function parse(line: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(line));
  } catch {
    return undefined;
  }
}
