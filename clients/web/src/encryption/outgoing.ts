// The sends of one conversation. None leaves before it is known whether the conversation is encrypted, and they keep their order
// when it becomes encrypted while some are in flight.

import type { Send } from "../gen/stentor/v1/client_pb.js";
import type { Refusal } from "../gen/stentor/v1/event_pb.js";
import { JUDGED_IF_ENCRYPTED } from "../session/outbox.js";
import type { SendAnswer } from "../session/types.js";
import type { Link } from "./link.js";
import { backoff, refusalOf, UNKNOWN } from "./requests.js";

interface Entry {
  send: Send;
  /** The session has it, in plain text. */
  isPassed?: boolean;
  /** An attempt has had no response. */
  isInDoubt?: boolean;
}

export class Outgoing {
  /** All sends without a result, by ticket and in their order. */
  readonly #entries = new Map<string, Entry>();
  #passed = 0;
  #isEncrypted = false;
  #isRunning = false;

  constructor(
    private readonly link: Link,
    private readonly conversation: string,
  ) {}

  get isIdle(): boolean {
    return !this.#entries.size;
  }

  push(ticket: string, send: Send): void {
    this.#entries.set(ticket, { send });
    this.link.budget.firstAttempt();
    if (this.link.engine.isWanted) void this.#run();
    else this.#pass(ticket);
  }

  /** Takes the session's result of a plain send. Returns false if the send is not one of these. */
  answered(ticket: string, answer: SendAnswer): boolean {
    const entry = this.#entries.get(ticket);
    if (!entry?.isPassed) return false;
    entry.isPassed = false;
    this.#passed--;
    if ("refusal" in answer && answer.refusal.reason === "ENCRYPTION_REQUIRED") this.#isEncrypted = true;
    else this.#finish(ticket, answer);
    void this.#run();
    return true;
  }

  #pass(ticket: string): void {
    const entry = this.#entries.get(ticket) as Entry;
    entry.isPassed = true;
    this.#passed++;
    this.link.down({ type: "send", ticket, send: entry.send });
  }

  #finish(ticket: string, answer: SendAnswer): void {
    this.#entries.delete(ticket);
    this.link.up({ type: "answered", ticket, answer });
  }

  async #run(): Promise<void> {
    if (this.#isRunning) return;
    this.#isRunning = true;
    // An encrypted send waits for the plain ones before it, since they may come back.
    const hasWork = (): boolean => this.#entries.size > this.#passed && !(this.#isEncrypted && this.#passed);
    for (let failures = 0; hasWork() && !this.link.closed.aborted;) {
      const refusal = await this.#attempt();
      if (refusal) await backoff(failures++, refusal, this.link);
      else failures = 0;
    }
    this.#isRunning = false;
  }

  /** Returns the refusal if it must be repeated. */
  async #attempt(): Promise<Refusal | undefined> {
    const waiting = (): [string, Entry][] => [...this.#entries].filter(([, { isPassed }]) => !isPassed);
    const [ticket, entry] = (this.#passed ? waiting()[0] : this.#entries.entries().next().value) as [string, Entry];
    const encrypts = this.#isEncrypted;
    try {
      if (encrypts) this.#finish(ticket, { sent: await (await this.link.engine.need()).send(entry.send) });
      else if (await this.link.isEncrypted(this.conversation)) this.#isEncrypted = true;
      else if (!this.#isEncrypted) for (const [ticket] of waiting()) this.#pass(ticket);
    } catch (error) {
      const refusal = refusalOf(error);
      entry.isInDoubt ||= encrypts && refusal.reason === UNKNOWN;
      if (refusal.retryable) return refusal;
      this.#finish(ticket, { refusal, maybeDone: !!entry.isInDoubt && !JUDGED_IF_ENCRYPTED.includes(refusal.reason) });
    }
    return undefined;
  }
}
