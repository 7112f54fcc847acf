// Keeps a list of messages in place while rows come and go, and loads more before its reader reaches an end.

import { type Signal, signal } from "@preact/signals";
import type { Timeline } from "@stentor/client";

const AT_END_PX = 4;
const LOAD_AHEAD_PX = 900;
/** What stays in sight above the first unread message. */
const CONTEXT_PX = 64;

/** How the list has come to its place: by the reader's scrolling, by their wish to skip to the end, or by itself. */
export type Move = "scrolled" | "skipped" | "carried";

export class Scroller {
  /** The reader sees the newest message, and goes along with the next one. */
  readonly atEnd: Signal<boolean> = signal(true);
  /** Called whenever other rows may be in sight. */
  onMove: (move: Move) => void = () => {};
  #box: HTMLElement | undefined;
  /** Rows in sight before a change, with where they were. */
  #anchors: [row: Element, bottom: number][] = [];
  /** The event that is to be brought into sight. */
  #target: bigint | undefined;
  /** The list is to open at the first row after this seq. */
  #opening: { after: bigint; hasLoaded?: boolean } | undefined;
  /** The reader has chosen a place. */
  #isPlaced = false;
  #isSkipping = false;
  #loads = 0;
  #lastTop = 0;

  constructor(private readonly timeline: Timeline) {}

  /** The rows in sight are about to be replaced. */
  get isMoving(): boolean {
    return this.#target !== undefined || !!this.#opening || (this.atEnd.peek() && this.timeline.hasNewer);
  }

  /** Returns what ends it. */
  attach(box: HTMLElement): () => void {
    this.#box = box;
    box.onscroll = () => {
      const isByReader = Math.abs(box.scrollTop - this.#lastTop) >= 1;
      this.#scrolled(box);
      this.onMove(isByReader ? "scrolled" : "carried");
    };
    const observer = new ResizeObserver(() => {
      this.#stick(box);
      this.onMove("carried");
    });
    for (const element of [box, ...box.children]) observer.observe(element);
    this.#toEnd();
    return () => {
      observer.disconnect();
      this.#box = undefined;
      this.timeline.follows = true;
    };
  }

  /** Rows are about to change. */
  before(): void {
    this.#anchors = [];
    if (!this.#box) return;
    // The browser tells of scrolling only with the next frame.
    if (this.#hasLeft(this.#box)) this.#follow(false);
    if (this.atEnd.peek()) return;
    const { top } = this.#box.getBoundingClientRect();
    for (const row of this.#box.querySelectorAll("[data-seq]")) {
      const { bottom } = row.getBoundingClientRect();
      if (bottom > top && this.#anchors.push([row, bottom]) > 2) break;
    }
  }

  after(): void {
    const box = this.#box;
    if (!box) return;
    const anchor = this.#anchors.splice(0).find(([row]) => row.isConnected);
    const shift = anchor ? anchor[0].getBoundingClientRect().bottom - anchor[1] : 0;
    if (Math.abs(shift) >= 1) this.#move(box, box.scrollTop + shift);
    this.#stick(box);
    this.#open(box);
    this.#reveal(box);
    this.#loadAhead(box);
    const hasSkipped = this.#isSkipping && !this.isMoving && this.timeline.isLoaded && !this.#loads;
    if (hasSkipped) this.#isSkipping = false;
    this.onMove(hasSkipped ? "skipped" : "carried");
  }

  /** Opens the list at the first row after a seq, unless the reader has chosen a place already. */
  openAfter(after: bigint): void {
    if (!this.#isPlaced) this.backTo(after);
  }

  /** Brings the first row after a seq to the top. */
  backTo(after: bigint): void {
    this.#follow(false);
    [this.#target, this.#opening, this.#isSkipping] = [undefined, { after }, false];
    this.after();
  }

  /** The reader skips what lies before the end. */
  toEnd(): void {
    this.#isPlaced = this.#isSkipping = true;
    this.#toEnd();
  }

  #toEnd(): void {
    this.#follow(true);
    this.#target = this.#opening = undefined;
    if (this.timeline.hasNewer) this.#await(this.timeline.latest());
    this.after();
  }

  /** Brings an event into sight, or the first one behind it. */
  jump(seq: bigint): void {
    this.#follow(false);
    [this.#target, this.#opening, this.#isPlaced, this.#isSkipping] = [seq, undefined, true, false];
    if (this.timeline.events.some((event) => event.seq === seq)) this.after();
    else this.#await(this.timeline.around(seq));
  }

  #open(box: HTMLElement): void {
    const [opening, { timeline }] = [this.#opening, this];
    if (!opening || this.#loads || !timeline.isLoaded || !box.clientHeight) return;
    const { after, hasLoaded } = opening;
    const isBefore = timeline.hasOlder && (timeline.events[0]?.seq ?? 0n) > after + 1n;
    if (!hasLoaded && (isBefore || (timeline.hasNewer && timeline.upto <= after))) {
      opening.hasLoaded = true;
      this.#await(timeline.around(after + 1n));
      return;
    }
    this.#opening = undefined;
    const row = rowsOf(box).find((row) => seqOf(row) > after);
    this.#move(box, row ? row.offsetTop - CONTEXT_PX : box.scrollHeight);
    this.#scrolled(box);
  }

  #reveal(box: HTMLElement): void {
    const target = this.#target;
    if (target === undefined || this.#loads) return;
    this.#target = undefined;
    if (this.timeline.error && !this.timeline.events.some(({ seq }) => seq === target)) {
      this.#scrolled(box);
      return;
    }
    const row = rowsOf(box).find((row) => seqOf(row) >= target);
    if (row) this.#move(box, row.offsetTop - box.clientHeight / 3);
    row?.focus({ preventScroll: true });
    row?.animate({ backgroundColor: ["#8886ff55", "transparent"] }, 1_500);
    this.#scrolled(box);
  }

  #follow(follows: boolean): void {
    this.atEnd.value = this.timeline.follows = follows;
  }

  #move(box: HTMLElement, top: number): void {
    box.scrollTop = top;
    this.#lastTop = box.scrollTop;
  }

  #stick(box: HTMLElement): void {
    if (this.atEnd.peek()) this.#move(box, box.scrollHeight);
  }

  /** Rows that grow take the reader from the end too, but only scrolling up means to leave it. */
  #hasLeft(box: HTMLElement): boolean {
    return box.scrollTop < this.#lastTop && below(box) >= AT_END_PX;
  }

  #scrolled(box: HTMLElement): void {
    if (below(box) < AT_END_PX && !this.timeline.hasNewer && this.#target === undefined && !this.#opening)
      this.#follow(true);
    else if (this.#hasLeft(box)) this.#follow(false);
    this.#lastTop = box.scrollTop;
    this.#loadAhead(box);
  }

  #loadAhead(box: HTMLElement): void {
    const { timeline } = this;
    if (this.#loads || this.#opening || timeline.error || !box.clientHeight) return;
    // On a screen so tall that a full window is near both ends, loading at one would undo the other for ever.
    const ahead =
      timeline.events.length < 100 ? LOAD_AHEAD_PX : Math.min(LOAD_AHEAD_PX, (box.scrollHeight - box.clientHeight) / 4);
    if (timeline.hasNewer && this.atEnd.peek()) this.#await(timeline.latest());
    else if (timeline.hasOlder && box.scrollTop < ahead) this.#await(timeline.older());
    else if (timeline.hasNewer && below(box) < ahead) this.#await(timeline.newer());
  }

  #await(load: Promise<void>): void {
    this.#loads++;
    const drawn = (): void => {
      this.#loads--;
      this.after();
    };
    void load.then(() => requestAnimationFrame(drawn));
  }
}

export function rowsOf(box: HTMLElement): HTMLElement[] {
  return [...box.querySelectorAll<HTMLElement>("[data-seq]")];
}

export function seqOf(row: HTMLElement): bigint {
  return BigInt(row.dataset.seq ?? 0);
}

function below(box: HTMLElement): number {
  return box.scrollHeight - box.scrollTop - box.clientHeight;
}
