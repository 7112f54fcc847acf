// A conversation's or a thread's messages as a store: a `Timeline`, followed by the sends that are not events yet.

import type { Client } from "../client.js";
import type { StentorError } from "../error.js";
import type { Event } from "../gen/stentor/v1/event_pb.js";
import { Timeline, type TimelineOptions } from "../timeline.js";
import { withChanges } from "./changes.js";
import { notAmong, type Outgoing, type OutgoingStore } from "./outgoing.js";
import { Cell, type ReadableStore, stable } from "./store.js";

export interface MessagesSnapshot {
  /** As in `Timeline`, with the queued changes applied. An event keeps its identity until it changes. */
  readonly events: readonly Event[];
  readonly outgoing: readonly Outgoing[];
  readonly hasOlder: boolean;
  readonly hasNewer: boolean;
  readonly isLoaded: boolean;
  /** Pass it to `Client.read` when the user has seen the last of `events`. */
  readonly upto: bigint;
  readonly error: StentorError | undefined;
}

export const EMPTY: MessagesSnapshot = {
  events: [],
  outgoing: [],
  hasOlder: false,
  hasNewer: false,
  isLoaded: false,
  upto: 0n,
  error: undefined,
};

/** Holds messages only while it has a subscriber. */
export class MessagesStore implements ReadableStore<MessagesSnapshot> {
  readonly #cell = new Cell(EMPTY, () => this.#start());
  #timeline: Timeline | undefined;
  readonly subscribe = this.#cell.subscribe;
  readonly getSnapshot = this.#cell.getSnapshot;
  /** These four move the window as those of `Timeline` do, and work unbound. */
  readonly older = async (): Promise<void> => this.#timeline?.older();
  readonly newer = async (): Promise<void> => this.#timeline?.newer();
  readonly latest = async (): Promise<void> => this.#timeline?.latest();
  readonly around = async (seq: bigint): Promise<void> => this.#timeline?.around(seq);

  constructor(
    private readonly client: Client,
    private readonly conversation: string,
    private readonly outgoing: OutgoingStore,
    private readonly options: TimelineOptions,
  ) {}

  /** Undefined while the store has no subscriber. */
  get timeline(): Timeline | undefined {
    return this.#timeline;
  }

  #start(): () => void {
    const timeline = new Timeline(this.client, this.conversation, this.options);
    this.#timeline = timeline;
    const update = (): void => this.#update(timeline);
    const stops = [
      timeline.on("change", update),
      this.outgoing.of(this.conversation).subscribe(update),
      this.outgoing.changes(this.conversation).subscribe(update),
      () => timeline.close(),
    ];
    update();
    return () => {
      for (const stop of stops) stop();
      this.#timeline = undefined;
      this.#cell.set(EMPTY);
    };
  }

  #update({ events, hasOlder, hasNewer, isLoaded, upto, error }: Timeline): void {
    const [before, { thread }] = [this.#cell.getSnapshot(), this.options];
    const [user, changes] = [this.client.identity?.user ?? "", this.outgoing.changes(this.conversation).getSnapshot()];
    const changed = changes.length ? events.map((event) => withChanges(event, changes, user)) : events;
    const sends = this.outgoing
      .of(this.conversation)
      .getSnapshot()
      .filter(({ send }) => !thread || send.replyTo === thread);
    const outgoing = stable(before.outgoing, notAmong(sends, events, user));
    const after = { events: stable(before.events, changed), outgoing, hasOlder, hasNewer, isLoaded, upto, error };
    this.#cell.set(stable(before, after));
  }
}
