// The states of the task lists and calendar events that are on screen. One call reads all that are due in a conversation.

import { type Signal, signal } from "@preact/signals";
import { type CardState, Cards, Relation } from "@stentor/client";
import { coalesce } from "./coalesce.js";
import type { Room } from "./room.js";

/** The most seqs of one call. */
const AT_ONCE = 100;
/** A popular event must not cost each reader a call per response. */
const PAUSE_MS = 250;

const byRoom = new WeakMap<Room, CardStates>();

export function cardsOf(room: Room): CardStates {
  const states = byRoom.get(room) ?? new CardStates(room);
  byRoom.set(room, states);
  return states;
}

class CardStates {
  readonly all: Signal<ReadonlyMap<bigint, CardState>> = signal(new Map());
  /** How many views show each card. */
  readonly #watchers = new Map<bigint, number>();
  readonly #stale = new Set<bigint>();
  #stops: (() => void)[] = [];
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(readonly room: Room) {}

  /** Keeps a card's state current until the returned function is called. */
  watch(seq: bigint): () => void {
    if (!this.#watchers.size) this.#listen();
    this.#watchers.set(seq, (this.#watchers.get(seq) ?? 0) + 1);
    void this.refresh(seq);
    return () => {
      const others = (this.#watchers.get(seq) ?? 1) - 1;
      if (others) return void this.#watchers.set(seq, others);
      this.#watchers.delete(seq);
      this.#publish([]);
      if (!this.#watchers.size) for (const stop of this.#stops.splice(0)) stop();
    };
  }

  /** Resolves when the state is at least as new as this moment, or cannot be read. */
  refresh(seq: bigint): Promise<void> {
    this.#stale.add(seq);
    return this.#load();
  }

  readonly #load = coalesce(
    async () => {
      const { client, id: conversation } = this.room;
      const seqs = [...this.#stale].filter((seq) => this.#watchers.has(seq));
      this.#stale.clear();
      while (seqs.length) {
        const { cards, remaining } = await client.call(Cards.method.get, {
          conversation,
          seqs: seqs.splice(0, AT_ONCE),
        });
        this.#publish(cards);
        seqs.push(...remaining);
      }
    },
    (error) => this.room.chat.reportUnlessPassing(error),
  );

  #publish(cards: CardState[]): void {
    const all = [...this.all.peek().values(), ...cards].filter(({ seq }) => this.#watchers.has(seq));
    this.all.value = new Map(all.map((card) => [card.seq, card]));
  }

  #soon(seqs: Iterable<bigint>): void {
    for (const seq of seqs) this.#stale.add(seq);
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      void this.#load();
    }, PAUSE_MS);
  }

  #listen(): void {
    const { client, id } = this.room;
    const all = (): void => this.#soon(this.#watchers.keys());
    this.#stops = [
      client.on("event", ({ relation, aboutSeq, seq }, conversation) => {
        if (conversation !== id) return;
        if (relation === Relation.ERASED) return all();
        const isNew = relation === Relation.CARD && seq > (this.all.peek().get(aboutSeq)?.changedSeq ?? 0n);
        if ((isNew || relation === Relation.EDIT) && this.#watchers.has(aboutSeq)) this.#soon([aboutSeq]);
      }),
      client.on("skipped", (conversation) => conversation === id && all()),
      client.on("status", ({ state }) => state === "online" && all()),
    ];
  }
}
