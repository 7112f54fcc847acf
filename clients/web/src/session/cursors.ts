// Delivered and read cursors on their way to the server: only the highest counts, and moves wait to go together.

import type { ConversationState, CursorsMoved } from "../gen/stentor/v1/client_pb.js";
import { max, min } from "../numbers.js";
import { encode } from "../wire/frames.js";

const INTERVAL_MS = 200;
const PER_FRAME = 100;
const KINDS = ["delivered", "read"] as const;

class Mark {
  at = 0n;
  sent = 0n;
  confirmed = 0n;

  get isDue(): boolean {
    return this.at > max(this.sent, this.confirmed);
  }

  /** The server is to be told again of what lies behind this. */
  rewind(to: bigint): void {
    this.sent = min(this.sent, to);
    this.confirmed = min(this.confirmed, to);
  }
}

interface Marks {
  delivered: Mark;
  read: Mark;
  /** As unread. Reading ends that, also where there is nothing new. */
  isMarked?: boolean;
}

export class Cursors {
  dueAt: number = Infinity;
  #marks = new Map<string, Marks>();
  #moved = new Set<string>();

  move(now: number, conversation: string, to: { delivered: bigint; read: bigint }): void {
    const marks = this.#of(conversation);
    const endsMark = to.read > 0n && marks.isMarked;
    if (endsMark) {
      marks.isMarked = false;
      marks.read.rewind(0n);
    }
    if (endsMark || KINDS.some((kind) => to[kind] > marks[kind].at)) this.#queue(conversation, now + INTERVAL_MS);
    for (const kind of KINDS) marks[kind].at = max(marks[kind].at, to[kind]);
  }

  markedUnread(conversation: string): void {
    this.#of(conversation).isMarked = true;
  }

  forget(conversation: string): void {
    this.#marks.delete(conversation);
  }

  /** Takes what the server has. What the other participants were not told goes again. */
  state(now: number, state: ConversationState): void {
    const marks = this.#of(state.conversation);
    for (const kind of KINDS) {
      const mark = marks[kind];
      mark.confirmed = max(mark.confirmed, state[kind]);
      // A repeated read would clear the unread mark.
      const mayRepeat = kind !== "read" || !marks.isMarked;
      if (mayRepeat && state.told && mark.at > state.told[kind]) mark.rewind(state.told[kind]);
      if (state.told && mark.isDue) this.#queue(state.conversation, now + INTERVAL_MS);
    }
  }

  confirmed(moved: CursorsMoved): void {
    for (const kind of KINDS) {
      for (const { conversation, seq } of moved[kind]) {
        const mark = this.#marks.get(conversation)?.[kind];
        if (mark) mark.confirmed = max(mark.confirmed, seq);
      }
    }
  }

  /** What is not confirmed goes again. */
  disconnected(): void {
    this.#moved.clear();
    this.dueAt = Infinity;
    for (const conversation of [...this.#marks.keys()].sort()) {
      const { delivered, read } = this.#of(conversation);
      delivered.sent = read.sent = 0n;
      if (delivered.isDue || read.isDue) this.#queue(conversation, 0);
    }
  }

  /** The frames with all moves that wait. */
  take(): Uint8Array[] {
    const [moved, frames] = [[...this.#moved], [] as Uint8Array[]];
    this.#moved.clear();
    this.dueAt = Infinity;
    while (moved.length) {
      const some = moved.splice(0, PER_FRAME);
      const [delivered, read] = KINDS.map((kind) => some.flatMap((conversation) => this.#due(conversation, kind)));
      if (delivered?.length || read?.length) frames.push(encode("moveCursors", { delivered, read }));
    }
    return frames;
  }

  #due(conversation: string, kind: (typeof KINDS)[number]): { conversation: string; seq: bigint }[] {
    const mark = this.#of(conversation)[kind];
    if (!mark.isDue) return [];
    mark.sent = mark.at;
    return [{ conversation, seq: mark.at }];
  }

  #queue(conversation: string, at: number): void {
    this.#moved.add(conversation);
    this.dueAt = Math.min(this.dueAt, at);
  }

  #of(conversation: string): Marks {
    const marks = this.#marks.get(conversation) ?? { delivered: new Mark(), read: new Mark() };
    this.#marks.set(conversation, marks);
    return marks;
  }
}
