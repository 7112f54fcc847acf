// A device's sends in one conversation: numbers and go-back-N. Must never give a number twice to what may have been accepted,
// and never call a send refused that may have been accepted.
//
// A send gets its number when it is first transmitted. A retryable refusal stops the conversation until every send in flight
// has its answer. After a wait, everything unanswered goes again under the same numbers, the first one alone.

import { refusal } from "../error.js";
import type { Send, Sent } from "../gen/stentor/v1/client_pb.js";
import type { Refusal } from "../gen/stentor/v1/event_pb.js";
import { max } from "../numbers.js";
import type { Draws } from "./backoff.js";
import type { RetryBudget } from "./retry-budget.js";
import type { SendAnswer } from "./types.js";

export const MAX_OPEN_SENDS = 1024;
/** The send window after `OVERLOADED`. Each refusal retransmits a whole window, so it grows by one for ten accepted sends. */
const [OVERLOAD_WINDOW, SENDS_PER_WINDOW_STEP] = [2, 10];
/** Retryable refusals after which the send is certainly no event. */
const NOT_TAKEN = [
  "OUT_OF_ORDER",
  "UNAVAILABLE",
  "OVERLOADED",
  "DISK_FULL",
  "STORAGE_QUOTA",
  "RATE_LIMITED",
  "TOO_MANY_OPEN_SENDS",
];
/** Final refusals that judge the send itself, and so its earlier attempts too. */
export const JUDGED: string[] = [
  "PERMISSION_DENIED",
  "BODY_TOO_LARGE",
  "EMPTY_BODY",
  "BAD_CONTENT_TYPE",
  "BAD_KIND",
  "BAD_ID",
  "MALFORMED",
  "CLIENT_ID_REUSED",
  "FIRST_TRY_IN_FUTURE",
  "WRONG_VERSION",
  "UNKNOWN_EVENT",
  "UNKNOWN_FILE",
  "FILE_INCOMPLETE",
  "WRONG_EPOCH",
  "ENCRYPTION_REQUIRED",
  "COMMIT_NEEDED",
];
/** The same for a send that may have been encrypted. A device forgets a file's key with its message. */
export const JUDGED_IF_ENCRYPTED: string[] = JUDGED.filter((reason) => reason !== "UNKNOWN_FILE");
const TOO_OLD = "DEDUP_WINDOW_PASSED";

interface Entry {
  send: Send;
  ticket: string;
  /** 0 until it is transmitted. */
  number: bigint;
  flying?: boolean;
  /** An earlier attempt under this number has no answer. */
  uncertain?: boolean;
  /** The server said that the number is another send's. */
  lostNumber?: boolean;
  wasTooOld?: boolean;
}

/** What should happen next: nothing, a question for the server's count, a transmission, or waking at this time. */
type Want = "nothing" | "ask" | "send" | number;

export class Outbox {
  inFlight = 0;
  #knowsCount = false;
  /** The highest number given. */
  #last = 0n;
  #pending: Entry[] = [];
  /** How many of the front were transmitted since the last stop. */
  #round = 0;
  /** One at a time, until one is accepted. */
  #probing = true;
  #stoppedUntil: number | undefined;
  /** The retry after this stop has not passed the retry budget yet. */
  #needsBudget = false;
  /** Sends accepted since `OVERLOADED`; infinite once the backlog is gone. */
  #sinceOverload = Infinity;
  #attempt = 0;
  /** The highest number that is known to be another's. */
  #takenUpto = 0n;
  /** How many waited when the count was asked for: a refusal says nothing of later ones. */
  #asked = 0;

  constructor(
    private readonly draws: Draws,
    private readonly answer: (ticket: string, answer: SendAnswer) => void,
  ) {}

  push(send: Send, ticket: string): void {
    if (!this.#pending.length) this.#sinceOverload = Infinity;
    this.#pending.push({ send, ticket, number: 0n });
  }

  want(now: number): Want {
    const stopped = this.#stoppedUntil;
    if (!this.#pending.length || (this.inFlight && stopped !== undefined)) return "nothing";
    if (stopped !== undefined && (stopped > now || this.#needsBudget)) return stopped;
    if (!this.#knowsCount) return "ask";
    const next = this.#pending[this.#round];
    if (!next || (this.#probing && this.inFlight)) return "nothing";
    const window = Math.min(OVERLOAD_WINDOW + Math.floor(this.#sinceOverload / SENDS_PER_WINDOW_STEP), MAX_OPEN_SENDS);
    return (next.number || this.#last + 1n) - this.#done() <= window ? "send" : "nothing";
  }

  /** The next send with its numbers. One that `objection` refuses gets no number, and so holds up nothing. */
  transmit(objection: (send: Send) => Refusal | undefined): Send | undefined {
    const entry = this.#pending[this.#round];
    if (!entry) return undefined;
    const refusal = entry.number ? undefined : objection(entry.send);
    if (refusal) {
      this.#finish(entry, { refusal, maybeDone: false });
      return undefined;
    }
    this.#stoppedUntil = undefined;
    entry.number ||= ++this.#last;
    entry.flying = true;
    this.inFlight++;
    this.#round++;
    return { ...entry.send, sendNo: entry.number, doneNo: this.#done() };
  }

  sent(sent: Sent): void {
    const entry = this.#find(sent.sendNo);
    if (!entry) return;
    this.#finish(entry, { sent });
    this.#probing = false;
    this.#sinceOverload++;
    this.#attempt = 0;
  }

  /** A retry comes no sooner than `earliest`. */
  refused(earliest: number, number: bigint, refusal: Refusal): void {
    const entry = this.#find(number);
    if (!entry?.flying) return;
    const { reason } = refusal;
    if (reason === TOO_OLD && entry.wasTooOld && entry.send.firstTryMs) {
      // Under a new number too: its client id is forgotten, and an attempt before this session may have been accepted.
      this.#finish(entry, { refusal, maybeDone: true });
      return;
    }
    if (reason === TOO_OLD && !entry.uncertain) {
      // Another session of the device has used the number up.
      entry.lostNumber = entry.wasTooOld = true;
      this.#knowsCount = false;
    } else if (reason === "SEND_NO_TAKEN") {
      entry.lostNumber = true;
      this.#takenUpto = max(this.#takenUpto, max(refusal.last, number));
    } else if (!refusal.retryable) {
      this.#attempt = 0;
      this.#finish(entry, { refusal, maybeDone: !!entry.uncertain && !JUDGED.includes(reason) });
      return;
    } else if (reason === "OUT_OF_ORDER" && entry === this.#pending[0] && this.inFlight === 1) {
      // Everything before it is answered, so the server has forgotten the count.
      if (refusal.last + 1n < number) this.#knowsCount = false;
    } else if (reason === "OVERLOADED") {
      this.#sinceOverload = 0;
    } else if (!NOT_TAKEN.includes(reason)) {
      entry.uncertain = true;
    }
    entry.flying = false;
    this.inFlight--;
    this.#stop(earliest);
  }

  /** Charges a retry that is due to the budget, or postpones it. */
  chargeRetry(now: number, budget: RetryBudget): void {
    if (!this.#needsBudget || this.inFlight || (this.#stoppedUntil ?? Infinity) > now) return;
    const delayMs = budget.delayMs(now);
    if (delayMs) this.#stoppedUntil = now + delayMs;
    else this.#needsBudget = false;
  }

  /** Goes back to the first send, once nothing is in flight after a stop. */
  goBack(): void {
    if (this.inFlight || this.#stoppedUntil === undefined) return;
    this.#round = 0;
    if (this.#knowsCount && this.#pending.some((entry) => entry.lostNumber)) this.#renumber(this.#takenUpto);
  }

  /** The moment to ask for the count; whether it is still needed. */
  asks(): boolean {
    this.#asked = this.#pending.length;
    return !this.#knowsCount && this.#asked > 0;
  }

  /** Whether a conversation's state, which may be older than the last answer, is good enough for the count. */
  adoptsAnyState(): boolean {
    return !this.#knowsCount && this.#pending.every((entry) => !entry.number);
  }

  /** Takes the server's count. */
  adopt(last: bigint): void {
    if (this.#knowsCount || this.inFlight) return;
    this.#knowsCount = true;
    this.#round = 0;
    const first = this.#pending[0]?.number;
    if (!first || last + 1n < first || this.#pending.some((entry) => entry.lostNumber)) this.#renumber(last);
  }

  /** The count is refused for good, and so is everything that waited when it was asked for. */
  noCount(refusal: Refusal): void {
    if (this.#knowsCount || this.inFlight) return;
    this.#stoppedUntil = undefined;
    this.#round = 0;
    for (const entry of this.#pending.splice(0, this.#asked))
      this.answer(entry.ticket, { refusal, maybeDone: isInDoubt(entry) });
  }

  askLater(earliest: number): void {
    this.#stoppedUntil = undefined;
    this.#stop(earliest);
  }

  /** What was in flight goes again on the next connection, under the same numbers. */
  disconnected(): void {
    for (const entry of this.#pending) {
      entry.uncertain ||= entry.flying;
      entry.flying = false;
    }
    this.#round = this.inFlight = 0;
    this.#stoppedUntil = undefined;
  }

  /** Up to here every send has its answer. */
  #done(): bigint {
    const first = this.#pending[0]?.number;
    return first ? first - 1n : this.#last;
  }

  #find(number: bigint): Entry | undefined {
    return number ? this.#pending.find((entry) => entry.number === number) : undefined;
  }

  #finish(entry: Entry, answer: SendAnswer): void {
    const at = this.#pending.indexOf(entry);
    this.#pending.splice(at, 1);
    if (entry.flying) this.inFlight--;
    if (at < this.#round) this.#round--;
    this.answer(entry.ticket, answer);
  }

  #stop(earliest: number): void {
    this.#needsBudget ||= this.#stoppedUntil === undefined;
    this.#stoppedUntil ??= earliest + this.draws.backoff(this.#attempt++);
    this.#probing = true;
  }

  /** Everything gets a new number. What may have been accepted under its old one stays unknown. */
  #renumber(last: bigint): void {
    const forgotten = refusal(TOO_OLD, "the server no longer knows whether it has accepted this message");
    for (const { ticket } of this.#pending.filter(isInDoubt))
      this.answer(ticket, { refusal: forgotten, maybeDone: true });
    const certain = this.#pending.filter((entry) => !isInDoubt(entry));
    this.#pending = certain.map(({ send, ticket, wasTooOld }) => ({ send, ticket, wasTooOld, number: 0n }));
    this.#last = last;
    this.#takenUpto = 0n;
    this.#probing = true;
  }
}

function isInDoubt(entry: Entry): boolean {
  return !!entry.uncertain && !entry.lostNumber;
}
