// The unread messages of a conversation: the count of the last list, and the messages that have come since.

import { computed, type ReadonlySignal, signal } from "@preact/signals";
import type { Conversation } from "@stentor/client";

/** More than a badge shows. */
const MAX_LIVE = 1_000;

type Listed = Pick<Conversation, "head" | "read" | "unread" | "mentions">;

export class Unread {
  readonly read = signal(0n);
  readonly #listed = signal<Listed>({ head: 0n, read: 0n, unread: 0n, mentions: [] });
  readonly #live = signal<{ seq: bigint; mentions: boolean }[]>([]);
  readonly #since = computed(() =>
    this.#live.value.filter(({ seq }) => seq > this.#listed.value.head && seq > this.read.value),
  );

  readonly count: ReadonlySignal<number> = computed(() => {
    const { head, unread } = this.#listed.value;
    return Math.max(Math.min(Number(unread), Number(head - this.read.value)), 0) + this.#since.value.length;
  });

  readonly hasMention: ReadonlySignal<boolean> = computed(
    () =>
      this.#listed.value.mentions.some((seq) => seq > this.read.value) ||
      this.#since.value.some(({ mentions }) => mentions),
  );

  listed(listed: Listed): void {
    this.#listed.value = listed;
    this.readUpto(listed.read);
  }

  /** A message of somebody else. */
  came(seq: bigint, mentions: boolean): void {
    this.#live.value = [...this.#since.value.slice(-MAX_LIVE), { seq, mentions }];
  }

  readUpto(seq: bigint): void {
    if (seq > this.read.value) this.read.value = seq;
  }
}
