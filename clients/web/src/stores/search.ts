// Finds conversations by title. The server has no index of titles, so a search loads the remaining pages of the inbox.

import type { InboxStore } from "./inbox.js";
import type { InboxItem } from "./inbox-item.js";
import { type InboxListStore, type InboxSnapshot, NOT_LOADED } from "./inbox-list.js";
import type { ProfileStore } from "./profiles.js";
import { Cell, type ReadableStore, stable } from "./store.js";

const plain = (text: string): string => text.normalize("NFKD").replace(/\p{M}/gu, "").toLowerCase().trim();

export function searchInbox(inbox: InboxStore, profiles: ProfileStore, text: string): ReadableStore<InboxSnapshot> {
  const [words, lists] = [plain(text), [inbox.list("all"), inbox.list("archived")]];
  const matches = ({ id, partner, conversation }: InboxItem): boolean => {
    if (!partner) return plain(conversation.details?.title || id).includes(words);
    profiles.load(partner);
    return plain(`${profiles.of(partner).getSnapshot()?.name ?? ""} ${partner}`).includes(words);
  };
  const update = (): void => {
    const [before, parts] = [cell.getSnapshot(), lists.map((list) => list.getSnapshot())];
    const items = stable(
      before.items,
      parts.flatMap((part) => part.items.filter(matches)),
    );
    const [isLoaded, error] = [parts.some((part) => part.isLoaded), parts.find((part) => part.error)?.error];
    const hasMore = parts.some((part) => part.hasMore || !part.isLoaded);
    const isPartial = parts.some((part) => part.isPartial);
    cell.set(stable(before, { items, isLoaded, hasMore, isPartial, error }));
  };
  let [isDue, isLoading] = [false, false];
  const load = async (): Promise<void> => {
    isLoading = true;
    const open = (): InboxListStore | undefined =>
      lists.find((list) => list.getSnapshot().hasMore && !list.getSnapshot().error);
    for (let list = open(); list && cell.isActive; list = open()) await list.more();
    isLoading = false;
  };
  const changed = (): void => {
    if (isDue) return;
    isDue = true;
    queueMicrotask(() => {
      isDue = false;
      update();
      if (!isLoading) void load();
    });
  };
  const cell: Cell<InboxSnapshot> = new Cell(NOT_LOADED, () => {
    const stops = [...lists.map((list) => list.subscribe(changed)), profiles.on("change", changed)];
    update();
    changed();
    return () => {
      for (const stop of stops) stop();
    };
  });
  return cell;
}
