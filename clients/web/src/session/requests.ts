// Calls on a connection, and the watch of presence, which is asked for again on every connection.

import { refusal } from "../error.js";
import { encode } from "../wire/frames.js";
import type { Sends } from "./sends.js";
import type { Call, Output, Result, Watched } from "./types.js";

/** With more unanswered calls a gateway stops reading, and sends would wait behind them. */
const IN_FLIGHT = 8;
const WATCH_AGAIN_MS = 500;
/** A gateway takes requests of the `Encryption` service up to this size, whatever its frame limit. */
const ENCRYPTION_FRAME_BYTES = 1028 * 1024;

/** The gateway would end the connection over such a call. */
function tooLarge(maxFrameBytes: number): Result {
  return { case: "refusal", value: refusal("BODY_TOO_LARGE", `a call has at most ${maxFrameBytes} bytes`) };
}

export class Requests {
  watched: Watched | undefined;
  watchAgainAt: number = Infinity;
  #watchId: bigint | undefined;
  #lastId = 0n;
  #waiting = new Map<string, { id: bigint; call: Call }>();
  #transmitted = new Map<bigint, string>();
  #inFlight = 0;

  constructor(
    private readonly sends: Sends,
    private readonly outputs: Output[],
  ) {}

  get awaitsAnswer(): boolean {
    return this.#waiting.size + this.#transmitted.size > 0;
  }

  /** Whether a call waits that marks a conversation as unread. */
  get marksUnread(): boolean {
    return [...this.#waiting.values()].some(({ call }) => call.case === "setView" && call.value.unread === true);
  }

  push(call: Call, ticket: string): void {
    this.#waiting.set(ticket, { id: ++this.#lastId, call });
  }

  /** Nobody waits for it any more. */
  cancel(ticket: string): void {
    this.#waiting.delete(ticket);
  }

  /** The frame that asks for presence, if somebody is watched. */
  watch(maxFrameBytes: number): Uint8Array[] {
    this.watchAgainAt = Infinity;
    if (!this.watched) return [];
    this.#watchId = ++this.#lastId;
    const frame = encode("request", { id: this.#watchId, call: { case: "watchPresence", value: this.watched } });
    if (frame.length > maxFrameBytes) {
      this.#watchAnswered(0, tooLarge(maxFrameBytes));
      return [];
    }
    this.#inFlight++;
    return [frame];
  }

  write(maxFrameBytes: number, out: Uint8Array[]): void {
    for (; this.#inFlight < IN_FLIGHT; this.#inFlight++) {
      const frame = this.sends.question(() => ++this.#lastId) ?? this.#next(maxFrameBytes);
      if (!frame) return;
      out.push(frame);
    }
  }

  #next(maxFrameBytes: number): Uint8Array | undefined {
    for (const [ticket, request] of this.#waiting) {
      this.#waiting.delete(ticket);
      const frame = encode("request", request);
      const { call } = request;
      const isLong = call.case === "rpc" && call.value.method?.startsWith("/stentor.v1.Encryption/");
      if (frame.length <= Math.max(maxFrameBytes, isLong ? ENCRYPTION_FRAME_BYTES : 0)) {
        this.#transmitted.set(request.id, ticket);
        return frame;
      }
      this.outputs.push({ type: "response", ticket, result: tooLarge(maxFrameBytes) });
    }
    return undefined;
  }

  response(now: number, id: bigint, told: Result): void {
    const result: Result = told.case
      ? told
      : { case: "refusal", value: refusal("NOT_BUILT", "the gateway lacks this call") };
    this.#inFlight = Math.max(this.#inFlight - 1, 0);
    const ticket = this.#transmitted.get(id);
    this.#transmitted.delete(id);
    if (ticket !== undefined) this.outputs.push({ type: "response", ticket, result });
    else if (id === this.#watchId) this.#watchAnswered(now, result);
    else this.sends.response(now, id, result);
  }

  #watchAnswered(now: number, result: Result): void {
    this.#watchId = undefined;
    if (result.case === "presence") {
      this.outputs.push({ type: "presence", users: result.value.users });
    } else if (result.case === "refusal" && !result.value.retryable) {
      this.watched = undefined;
      this.outputs.push({ type: "presenceEnded", refusal: result.value });
    } else {
      this.watchAgainAt = now + WATCH_AGAIN_MS;
    }
  }

  disconnected(): void {
    this.#inFlight = 0;
    this.watchAgainAt = Infinity;
    for (const ticket of this.#transmitted.values()) this.outputs.push({ type: "lost", ticket });
    this.#transmitted.clear();
  }
}
