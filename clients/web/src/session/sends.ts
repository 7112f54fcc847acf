// The sends of all conversations under the one window of a connection.

import { create, toBinary } from "@bufbuild/protobuf";
import { refusal } from "../error.js";
import { type Send, type SendRefused, SendSchema, type Sent, type Welcome } from "../gen/stentor/v1/client_pb.js";
import { type Refusal, RefusalSchema } from "../gen/stentor/v1/event_pb.js";
import { encode } from "../wire/frames.js";
import type { Draws } from "./backoff.js";
import { MAX_OPEN_SENDS, Outbox } from "./outbox.js";
import { RetryBudget, retryAfterMs } from "./retry-budget.js";
import type { Output, Result } from "./types.js";

/** A conversation without answers for so long leaves the window to the others: its shard may be dead. */
const STUCK_MS = 1_000;
/** So many windows may be in flight, those of stuck conversations included. */
const WINDOWS = 4;
/** Sends without any answer end the connection after this: a gateway answers even what must wait. */
const ANSWER_MS = 30_000;
/** What a frame has besides the fields of a send. */
const FRAME_SLACK_BYTES = 48;

interface Lane {
  conversation: string;
  outbox: Outbox;
  /** Of the question for its count: that it waits, or the id of its request. */
  question?: "waits" | bigint;
  /** When its first send in flight went out, or its last answer came. */
  answeredAt: number;
  stuck?: boolean;
  wakesAt?: number;
}

export class Sends {
  inFlight = 0;
  /** Those of stuck conversations among them. */
  #stuck = 0;
  #lanes = new Map<string, Lane>();
  #ready = new Set<Lane>();
  #questions: Lane[] = [];
  #asked = new Map<bigint, Lane>();
  /** Of the open connection. */
  #limits: Welcome | undefined;
  #answeredAt = 0;
  /** The window is full until then, unless an answer comes. */
  #capacityAt = Infinity;
  readonly #retries = new RetryBudget((bound) => this.draws.below(bound));
  /** The gateway's wall clock minus the session's clock. */
  #serverOffset = 0;

  constructor(
    private readonly draws: Draws,
    private readonly outputs: Output[],
    private readonly wake: (at: number, conversation: string) => void,
  ) {}

  get awaitsAnswer(): boolean {
    return this.inFlight > 0 || this.#asked.size > 0;
  }

  get overdueAt(): number {
    return this.inFlight ? this.#answeredAt + ANSWER_MS : Infinity;
  }

  get deadline(): number {
    return Math.min(this.overdueAt, this.#ready.size ? this.#capacityAt : Infinity);
  }

  push(now: number, send: Send, ticket: string): void {
    const { conversation } = send;
    if (!this.#lanes.has(conversation)) {
      const outbox = new Outbox(this.draws, (ticket, answer) =>
        this.outputs.push({ type: "answered", ticket, answer }),
      );
      this.#lanes.set(conversation, { conversation, outbox, answeredAt: 0 });
    }
    this.#lanes.get(conversation)?.outbox.push(send, ticket);
    this.#retries.firstAttempt();
    this.settle(now, conversation);
  }

  opened(now: number, limits: Welcome): void {
    this.#limits = limits;
    this.#serverOffset = Number(limits.serverMs) - now;
    for (const conversation of [...this.#lanes.keys()].sort()) this.settle(now, conversation);
  }

  /** The retry time of a refusal, on the session's clock. */
  earliestRetry(now: number, refusal: Refusal | undefined): number {
    return now + retryAfterMs(refusal, now + this.#serverOffset);
  }

  disconnected(): void {
    this.#limits = undefined;
    this.#ready.clear();
    this.#asked.clear();
    this.#questions = [];
    this.inFlight = this.#stuck = 0;
    this.#capacityAt = Infinity;
    for (const lane of this.#lanes.values()) {
      lane.question = lane.stuck = lane.wakesAt = undefined;
      lane.outbox.disconnected();
    }
  }

  /** Brings an outbox where it wants to go next; follows everything that has touched it. */
  settle(now: number, conversation: string): void {
    const lane = this.#lanes.get(conversation);
    lane?.outbox.goBack();
    lane?.outbox.chargeRetry(now, this.#retries);
    if (!lane || !this.#limits) return;
    const want = lane.outbox.want(now);
    if (want === "send") {
      this.#ready.add(lane);
    } else if (want === "ask" && !lane.question) {
      lane.question = "waits";
      this.#questions.push(lane);
    } else if (typeof want === "number" && lane.wakesAt !== want) {
      lane.wakesAt = want;
      this.wake(want, conversation);
    }
  }

  /** The next question for a count that is still needed. */
  question(nextId: () => bigint): Uint8Array | undefined {
    for (let lane = this.#questions.shift(); lane; lane = this.#questions.shift()) {
      if (lane.question !== "waits") continue;
      lane.question = lane.outbox.asks() ? nextId() : undefined;
      if (!lane.question) continue;
      this.#asked.set(lane.question, lane);
      const value = { conversation: lane.conversation };
      return encode("request", { id: lane.question, call: { case: "sendState", value } });
    }
    return undefined;
  }

  /** Takes a response if it is to such a question. */
  response(now: number, id: bigint, result: Result): void {
    const lane = this.#asked.get(id);
    if (!lane) return;
    this.#asked.delete(id);
    lane.question = undefined;
    const refused = result.case === "refusal" ? result.value : undefined;
    this.#retries.record(now, refused);
    if (result.case === "sendState") lane.outbox.adopt(result.value.last);
    else if (refused && !refused.retryable) lane.outbox.noCount(refused);
    else lane.outbox.askLater(this.earliestRetry(now, refused));
    this.settle(now, lane.conversation);
  }

  /** The state of a stream tells the count too. */
  state(now: number, conversation: string, last: bigint): void {
    const lane = this.#lanes.get(conversation);
    if (!lane?.outbox.adoptsAnyState()) return;
    lane.outbox.adopt(last);
    // The answer to that question is older than what is sent from now on.
    if (typeof lane.question === "bigint") this.#asked.delete(lane.question);
    lane.question = undefined;
    this.settle(now, conversation);
  }

  answered(now: number, answer: Sent | SendRefused): void {
    this.#answeredAt = now;
    this.#retries.record(now, "refusal" in answer ? answer.refusal : undefined);
    const lane = this.#lanes.get(answer.conversation);
    if (!lane) return;
    const before = lane.outbox.inFlight;
    if (answer.$typeName === "stentor.v1.SendRefused") {
      lane.outbox.refused(
        this.earliestRetry(now, answer.refusal),
        answer.sendNo,
        answer.refusal ?? create(RefusalSchema),
      );
    } else {
      for (let further = 0n; further <= Math.min(answer.more, MAX_OPEN_SENDS); further++) {
        lane.outbox.sent({ ...answer, sendNo: answer.sendNo + further, seq: answer.seq + further, more: 0 });
      }
    }
    this.inFlight -= before - lane.outbox.inFlight;
    if (lane.stuck) this.#stuck -= before;
    lane.stuck = false;
    lane.answeredAt = now;
    this.settle(now, lane.conversation);
  }

  /** Writes sends while the window has capacity; conversations take turns. */
  write(now: number, out: Uint8Array[]): void {
    const limits = this.#limits;
    while (limits && this.#hasCapacity(now, Math.max(limits.maxInFlight, 1))) {
      const [lane] = this.#ready;
      if (!lane) return;
      this.#ready.delete(lane);
      if (lane.stuck || lane.outbox.want(now) !== "send") continue;
      const send = lane.outbox.transmit((send) => tooLarge(send, limits));
      if (send) {
        out.push(encode("send", send));
        if (++this.inFlight === 1) this.#answeredAt = now;
        if (lane.outbox.inFlight === 1) lane.answeredAt = now;
      }
      this.settle(now, lane.conversation);
    }
  }

  #hasCapacity(now: number, window: number): boolean {
    if (this.inFlight - this.#stuck < window) return true;
    if (now < this.#capacityAt && this.#capacityAt < Infinity) return false;
    this.#capacityAt = Infinity;
    if (this.inFlight >= WINDOWS * window) return false;
    for (const lane of this.#lanes.values()) {
      if (lane.stuck || !lane.outbox.inFlight) continue;
      lane.stuck = lane.answeredAt + STUCK_MS <= now;
      if (lane.stuck) this.#stuck += lane.outbox.inFlight;
      else this.#capacityAt = Math.min(this.#capacityAt, lane.answeredAt + STUCK_MS);
    }
    return this.inFlight - this.#stuck < window;
  }
}

/** The gateway would end the connection over such a send. */
function tooLarge(send: Send, { maxBodyBytes, maxFrameBytes }: Welcome): Refusal | undefined {
  const fits =
    send.body.length <= maxBodyBytes && toBinary(SendSchema, send).length + FRAME_SLACK_BYTES <= maxFrameBytes;
  return fits ? undefined : refusal("BODY_TOO_LARGE", `a message has at most ${maxBodyBytes} bytes`);
}
