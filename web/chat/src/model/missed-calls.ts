// Conversations whose latest call the user has missed and not seen. The server counts no call as unread, but the inbox has the
// seq of the latest call and the read cursor. So a badge also appears after an absence, and ends on all devices.

import { computed, type ReadonlySignal, signal } from "@preact/signals";
import { type Event, type InboxItem, isHidden } from "@stentor/client";
import { callRecord } from "../text/calls.js";
import type { Chat } from "./chat.js";

export class MissedCalls {
  /** By conversation. */
  readonly items = signal<ReadonlyMap<string, InboxItem>>(new Map());
  /** Those that the unread total leaves out only because they have no unread message. */
  readonly uncounted: ReadonlySignal<InboxItem[]> = computed(() =>
    [...this.items.value.values()].filter((item) => {
      const { archived, request, unread } = item.conversation.view ?? {};
      return !(item.unread || unread || archived || request || isHidden(item));
    }),
  );
  /** By conversation: the latest call event that was checked. An inbox item drops the event when a message follows. */
  readonly #checked = new Map<string, { seq: bigint; isMissed: boolean }>();

  constructor(private readonly chat: Pick<Chat, "client" | "stores" | "user">) {
    chat.stores.inbox.on("change", (conversations) => {
      for (const conversation of conversations) this.#update(conversation);
    });
  }

  #update(id: string): void {
    const item = this.chat.stores.inbox.get(id);
    const isMissed = !!item && this.#isMissed(item);
    if (!isMissed && !this.items.peek().has(id)) return;
    const items = new Map(this.items.peek());
    if (isMissed) items.set(id, item);
    else items.delete(id);
    this.items.value = items;
  }

  #isMissed({ id, lastCall, conversation: { call, lastCallSeq: seq, read, view } }: InboxItem): boolean {
    if (call || seq <= read || seq <= (view?.clearedSeq ?? 0n)) return false;
    if (lastCall?.seq === seq) this.#check(id, seq, lastCall);
    else if (this.#checked.get(id)?.seq !== seq) void this.#load(id, seq);
    return !!this.#checked.get(id)?.isMissed;
  }

  #check(id: string, seq: bigint, event: Event | undefined): void {
    this.#checked.set(id, { seq, isMissed: !!event && !!callRecord(event, this.chat.user)?.isMissed });
  }

  async #load(conversation: string, seq: bigint): Promise<void> {
    this.#check(conversation, seq, undefined);
    const page = await this.chat.client.history({ conversation, seqs: [seq] }).catch(() => undefined);
    if (this.#checked.get(conversation)?.seq !== seq) return;
    // After a failure, the conversation's next change tries again.
    if (!page) return void this.#checked.delete(conversation);
    this.#check(conversation, seq, page.events[0]);
    this.#update(conversation);
  }
}
