// One filtered list of the inbox. It shows the known conversations down to the end of its last page, so that it has no gaps.

import type { StentorError } from "../error.js";
import type { InboxResponse } from "../gen/stentor/v1/api_pb.js";
import { type InboxItem, isHidden, isUnread } from "./inbox-item.js";
import type { InboxQuery } from "./inbox-source.js";
import { Cell, type ReadableStore, stable } from "./store.js";

/** `all`, `unread` and `spaces` leave out archived conversations and message requests. */
export type InboxFilter = "all" | "unread" | "archived" | "requests" | "spaces";

export interface InboxSnapshot {
  /** The latest activity first; in `all`, after the favourites. An item keeps its identity until it changes. */
  readonly items: readonly InboxItem[];
  readonly isLoaded: boolean;
  readonly hasMore: boolean;
  /** Some shards are unavailable: their conversations are missing or outdated. The inbox tries again by itself. */
  readonly isPartial?: boolean;
  /** Why the last load failed. The inbox tries again by itself. */
  readonly error: StentorError | undefined;
}

export interface InboxListStore extends ReadableStore<InboxSnapshot> {
  /** Loads the next page, if there is one. It works unbound and never rejects. */
  readonly more: () => Promise<void>;
}

export const NOT_LOADED: InboxSnapshot = {
  items: [],
  isLoaded: false,
  hasMore: false,
  isPartial: false,
  error: undefined,
};

type Place = Pick<InboxItem, "activityMs" | "id">;

export function byActivity(a: Place, b: Place): number {
  return b.activityMs - a.activityMs || (a.id < b.id ? -1 : Number(a.id > b.id));
}

export class InboxList implements InboxListStore {
  readonly cell: Cell<InboxSnapshot>;
  readonly subscribe: InboxListStore["subscribe"];
  readonly getSnapshot: InboxListStore["getSnapshot"];
  /** The cursor of the next page: undefined before the first, empty after the last. */
  next: string | undefined;
  #end: Place | undefined;

  constructor(
    readonly filter: InboxFilter,
    start: () => void,
    readonly more: () => Promise<void>,
  ) {
    this.cell = new Cell(NOT_LOADED, start);
    ({ subscribe: this.subscribe, getSnapshot: this.getSnapshot } = this.cell);
  }

  get query(): InboxQuery {
    return this.filter === "all" ? {} : { [this.filter]: true };
  }

  /** The list now ends with this page. */
  endWith({ entries, next }: Pick<InboxResponse, "entries" | "next">): void {
    const last = entries.at(-1);
    if (last) this.#end = { activityMs: Number(last.activityMs), id: last.conversation?.conversation ?? "" };
    this.next = next;
  }

  has(item: InboxItem): boolean {
    const { archived = false, request = false, declined } = item.conversation.view ?? {};
    const { filter } = this;
    if (this.next === undefined || isHidden(item) || (request && declined)) return false;
    if (archived !== (filter === "archived") || request !== (filter === "requests")) return false;
    if ((filter === "unread" && !isUnread(item)) || (filter === "spaces" && !item.conversation.space)) return false;
    return !this.next || this.#rank(item) < 2 ** 32 || (!!this.#end && byActivity(item, this.#end) <= 0);
  }

  publish(known: InboxItem[], error: StentorError | undefined, isPartial: boolean): void {
    const before = this.getSnapshot();
    const items = known.filter((item) => this.has(item));
    items.sort((a, b) => this.#rank(a) - this.#rank(b) || byActivity(a, b));
    const [isLoaded, hasMore] = [this.next !== undefined, !!this.next];
    this.cell.set(stable(before, { items: stable(before.items, items), isLoaded, hasMore, isPartial, error }));
  }

  #rank(item: InboxItem): number {
    return (this.filter === "all" && item.conversation.view?.favourite) || 2 ** 32;
  }
}
