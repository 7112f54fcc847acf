// The stores' exports. Gateways serve them as /stentor-stores.js.

export { LiveRoom } from "../live.js";
export { type Author, isPost, isPostReply, isPostsChannel, type Post, Posts } from "../posts.js";
export { withChanges } from "./changes.js";
export type { InboxStore, Unread } from "./inbox.js";
export { type InboxItem, isHidden, isUnread, mentions, partnerOf } from "./inbox-item.js";
export type { InboxFilter, InboxListStore, InboxSnapshot } from "./inbox-list.js";
export type { MessagesSnapshot, MessagesStore } from "./messages.js";
export { notAmong, type Outgoing, type OutgoingStore } from "./outgoing.js";
export type { PresenceStore } from "./presence.js";
export type { ProfileStore } from "./profiles.js";
export type { Position, ReceiptStore, Receipts } from "./receipts.js";
export type { ReadableStore } from "./store.js";
export { Stores, type StoresOptions } from "./stores.js";
export type { TypingStore } from "./typing.js";
