// One conversation's stream: dense over events and hidden stretches. Must never pass a seq that it did not hand on.

import { failure } from "../error.js";
import type { Event } from "../gen/stentor/v1/event_pb.js";
import { max } from "../numbers.js";
import { firstSeq } from "../wire/record.js";

export class Stream {
  /** When to subscribe again, after a refusal that may pass. */
  retryAt: number = Infinity;
  attempt = 0;
  /** It was begun for a live room, and the user has not joined since. */
  isViewed = false;

  constructor(
    /** The last seq that was handed on; none until the gateway has said where the head is. */
    public cursor: bigint | undefined,
    /** Events of an earlier subscription may still be on their way, so that gaps mean nothing yet. */
    private stale = false,
  ) {}

  state(head: bigint): void {
    this.stale = false;
    this.attempt = 0;
    this.cursor ??= head;
  }

  /** Continues after a seq. False for a frame of an earlier subscription. */
  skip(upto: bigint): boolean {
    if (!this.stale) this.cursor = max(this.cursor ?? 0n, upto);
    return !this.stale;
  }

  disconnected(): void {
    this.stale = false;
    this.retryAt = Infinity;
  }

  /** Whether the event is new. Throws on a gap. */
  take(event: Event): boolean {
    this.cursor ??= firstSeq(event) - 1n;
    const next = this.cursor + 1n;
    if (event.seq < next || (this.stale && firstSeq(event) > next)) return false;
    if (firstSeq(event) > next) throw failure("DAMAGED", `expected event ${next}, got ${firstSeq(event)}`);
    if (event.hidden) event.hidden.from = next;
    this.cursor = event.seq;
    return true;
  }
}
