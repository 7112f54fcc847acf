// A stream of events that continues from its cursors after a lost gateway or an expired token.

import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { checked } from "../calls.js";
import {
  Messages,
  type SubscribeRequest,
  SubscribeRequestSchema,
  type SubscribeResponse,
  SubscribeResponseSchema,
} from "../gen/stentor/v1/api_pb.js";
import { CursorSchema } from "../gen/stentor/v1/client_pb.js";
import { CallError, disconnected } from "./errors.js";
import { type Caller, decode, Failures, pause, within } from "./retry.js";

export interface SubscribeOptions {
  /** Ends the iteration. */
  signal?: AbortSignal;
  /** Hears of each error from which the subscription recovers. */
  onError?(error: CallError): void;
}

/** The gateway sends a keep-alive after 20 s. */
const SILENCE_MS = 45_000;
/** The most cursors of a request, and the most of refused conversations among them. */
const [MAX_CURSORS, MAX_REFUSED] = [10_000, 1_000];

export class Subscription implements AsyncIterable<SubscribeResponse> {
  readonly #request: SubscribeRequest;
  readonly #cursors: Map<string, bigint>;
  /** The reasons of refused conversations, oldest first. Their cursors stay, since the user may return. */
  readonly #refused = new Map<string, string>();

  constructor(
    private readonly caller: Caller,
    request: MessageInitShape<typeof SubscribeRequestSchema>,
    private readonly options: SubscribeOptions,
  ) {
    this.#request = { ...checked(SubscribeRequestSchema, request), keepAlive: true };
    this.#cursors = new Map(this.#request.cursors.map(({ conversation, seq }) => [conversation, seq]));
  }

  /** The position after the responses so far. A later subscription continues from it. */
  get cursors(): { conversation: string; seq: bigint }[] {
    return [...this.#cursors].map(([conversation, seq]) => ({ conversation, seq }));
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<SubscribeResponse> {
    const { signal, onError } = this.options;
    const { transport, timeoutMs } = this.caller;
    let failures = new Failures(this.caller);
    while (!signal?.aborted) {
      const gateway = transport.current;
      try {
        const token = await within(failures.token(), timeoutMs, signal);
        const cursors = this.cursors.map((cursor) => create(CursorSchema, cursor));
        const request = toBinary(SubscribeRequestSchema, { ...this.#request, cursors });
        const method = Messages.method.subscribe;
        for await (const bytes of transport.stream({
          gateway,
          method,
          token,
          request,
          timeoutMs: SILENCE_MS,
          signal,
        })) {
          failures.allowRenewal();
          if (bytes.length === 0) continue;
          const response = decode(SubscribeResponseSchema, bytes);
          if (response.refusal?.retryable) throw new CallError(response.refusal);
          if (response.upToDate || response.events.length > 0) failures = new Failures(this.caller);
          if (!this.#advance(response)) continue;
          yield response;
          if (signal?.aborted) return;
        }
        throw disconnected("the gateway has ended the stream", false);
      } catch (error) {
        if (signal?.aborted) return;
        if (!(error instanceof CallError)) throw error;
        error.maybeDone = false;
        // A stream that waits for its only shard sends nothing, not even keep-alives.
        if (error.reason === "UNAVAILABLE") failures.allowRenewal();
        const pauseMs = failures.add(error, gateway);
        if (pauseMs === undefined) throw error;
        onError?.(error);
        await pause(pauseMs, signal);
      }
    }
  }

  /** Returns false for a refusal that the caller has had. */
  #advance({ conversation, events, afterSeq, upToDate, refusal }: SubscribeResponse): boolean {
    // All conversations have cursors now. One that is joined during an outage must not start at its head.
    if (upToDate) this.#request.fromHead = false;
    const last = events.at(-1);
    const seq = last ? (last.hidden?.to ?? last.seq) : afterSeq;
    if (seq !== undefined) this.#cursors.set(conversation, seq);
    if (afterSeq !== undefined) this.#refused.delete(conversation);
    if (refusal && this.#cursors.has(conversation)) {
      if (this.#refused.get(conversation) === refusal.reason) return false;
      this.#refused.set(conversation, refusal.reason);
    }
    for (const oldest of this.#refused.keys()) {
      if (this.#refused.size <= MAX_REFUSED && this.#cursors.size <= MAX_CURSORS) break;
      this.#refused.delete(oldest);
      this.#cursors.delete(oldest);
    }
    return true;
  }
}
