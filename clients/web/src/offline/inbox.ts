// Pages of the inbox and the unread total, from cached entries.

import { create } from "@bufbuild/protobuf";
import {
  type InboxRequest,
  type InboxResponse,
  InboxResponseSchema,
  type UnreadTotal,
  UnreadTotalSchema,
} from "../gen/stentor/v1/api_pb.js";
import { afterTime, type InboxItem, isHidden, isUnread } from "../stores/inbox-item.js";
import { byActivity } from "../stores/inbox-list.js";
import { entryOf, type Facts, itemOf, type Row } from "./conversation.js";

/** Begins the `next` of a cached page. A count of entries follows. No server knows such a cursor. */
export const STORED_CURSOR = "stored/";

export function itemsOf(rows: Row[], { user, nowMs }: Facts): InboxItem[] {
  return rows.flatMap((row) => itemOf(row, user) ?? []).map((item) => afterTime(item, nowMs));
}

function matches(item: InboxItem, request: Partial<InboxRequest>): boolean {
  if (request.conversations?.length) return request.conversations.includes(item.id);
  const { archived = false, request: isRequest = false, declined, favourite } = item.conversation.view ?? {};
  if (isHidden(item) || (isRequest && declined) || isRequest !== !!request.requests || archived !== !!request.archived)
    return false;
  return (
    (!request.unread || isUnread(item)) &&
    (!request.favourites || !!favourite) &&
    (!request.spaces || item.conversation.space)
  );
}

export function countUnread(items: InboxItem[]): UnreadTotal {
  const counted = items.filter((item) => matches(item, { unread: true }) && !item.conversation.view?.muted);
  return create(UnreadTotalSchema, {
    conversations: counted.length,
    messages: counted.reduce((sum, { conversation }) => sum + conversation.unread, 0n),
    requests: items.filter((item) => matches(item, { requests: true })).length,
  });
}

/** Undefined for a cursor of the server. */
export function readInbox(items: InboxItem[], request: InboxRequest): InboxResponse | undefined {
  if (request.after && !request.after.startsWith(STORED_CURSOR)) return undefined;
  const start = Number(request.after.slice(STORED_CURSOR.length)) || 0;
  const end = start + Math.min(request.limit || 50, 100);
  const all = items.filter((item) => matches(item, request)).sort(byActivity);
  return create(InboxResponseSchema, {
    entries: all.slice(start, end).map(entryOf),
    next: end < all.length ? STORED_CURSOR + end : "",
    unread: request.conversations.length ? undefined : countUnread(items),
  });
}
