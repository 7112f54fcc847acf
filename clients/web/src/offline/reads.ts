// The calls that work offline: what the cache learns from each response, and how it answers the request later.

import { create, type DescMessage, fromBinary, type MessageShape, toBinary } from "@bufbuild/protobuf";
import * as api from "../gen/stentor/v1/api_pb.js";
import * as pb from "../gen/stentor/v1/client_pb.js";
import { ConversationSchema } from "../gen/stentor/v1/event_pb.js";
import type { Call, Result } from "../session/types.js";
import type { InboxItem } from "../stores/inbox-item.js";
import { firstSeq, readPage } from "../wire/record.js";
import type { Cache, Value } from "./cache.js";
import type { Row } from "./conversation.js";
import { result } from "./database.js";
import { isComplete, isRange, readHistory } from "./history.js";
import { countUnread, itemsOf, readInbox, STORED_CURSOR } from "./inbox.js";

/** What the reads tell their layer. */
export interface Reader {
  readonly cache: Cache;
  /** As the gateway has verified it. */
  readonly app: string;
  /** The server has described these conversations. With `areLatest`, they begin the inbox. */
  listed(entries: api.InboxEntry[], areLatest: boolean): void;
  /** A page with gaps has shown the events from this seq on. */
  shown(conversation: string, from: bigint): void;
  /** The server has named a conversation's head. */
  heard(conversation: string, head: bigint): void;
}

export interface Read {
  /** Undefined if the cache cannot tell. */
  answer(): Promise<Result | undefined>;
  learn(result: Result): void;
  /** Whose cached history or profiles the answer shows. */
  conversation?: string;
  users?: string[];
  /** It continues a cached page, so only the cache can answer it. */
  isLocal?: boolean;
}

/** Undefined for a call that always needs the server. Throws if the request is malformed. */
export function readOf(call: Call, reader: Reader): Read | undefined {
  if (call.case === "history") return history(call.value, reader);
  if (call.case === "show") return show(call.value, reader.cache);
  if (call.case === "participants") return participants(call.value, reader.cache);
  if (call.case === "getProfiles") return profiles(call.value.users, reader.cache, false);
  if (call.case !== "rpc") return undefined;
  const { method, request } = call.value;
  switch (method) {
    // A tab of 0.4.0 sends a filtered request this way.
    case "/stentor.v1.Messages/History":
      return history(fromBinary(pb.HistoryRequestSchema, request), reader);
    case "/stentor.v1.Conversations/Inbox":
      return inbox(fromBinary(api.InboxRequestSchema, request), reader);
    case "/stentor.v1.Users/WatchProfiles":
      return profiles(fromBinary(api.WatchProfilesRequestSchema, request).users, reader.cache, true);
    case "/stentor.v1.Users/CountUnread": {
      const count = (items?: InboxItem[]): Result | undefined =>
        encoded(api.UnreadTotalSchema, items && countUnread(items));
      return { answer: () => storedItems(reader.cache).then(count), learn() {} };
    }
  }
  return undefined;
}

function encoded<Schema extends DescMessage>(
  schema: Schema,
  message: MessageShape<Schema> | undefined,
): Result | undefined {
  return message && { case: "rpc", value: toBinary(schema, message) };
}

async function stored(cache: Cache, ...key: Value["key"]): Promise<Uint8Array | undefined> {
  return (await cache.run(({ values }) => result<Value | undefined>(values.get(key))))?.bytes;
}

/** Undefined if the application has never read the inbox. */
async function storedItems(cache: Cache): Promise<InboxItem[] | undefined> {
  void cache.sweep();
  return cache.run(async ({ conversations, values }, facts) =>
    (await result(values.count("listed"))) ? itemsOf(await result<Row[]>(conversations.getAll()), facts) : undefined,
  );
}

function history(request: pb.HistoryRequest, reader: Reader): Read {
  const [{ conversation }, { cache }] = [request, reader];
  return {
    conversation,
    async answer() {
      // The first change removes what is due.
      void cache.change([conversation], () => {});
      const [value] = (await cache.change([conversation], (cached) => readHistory(cached, request))) ?? [];
      return value && { case: "history", value: Object.assign(value, { isStored: true }) };
    },
    learn(response) {
      if (response.case !== "history" || response.value.outsider || !isRange(request)) return;
      const page = readPage(reader.app, request, response.value);
      const [[first], isWhole] = [page.events, isComplete(request, page)];
      void cache.change([conversation], async (cached) => {
        cached.row.usedMs = Math.max(cached.row.usedMs, Date.now());
        if (isWhole) await cached.page(page);
      });
      if (first && !isWhole) reader.shown(conversation, firstSeq(first));
      reader.heard(conversation, page.head);
    },
  };
}

function inbox(request: api.InboxRequest, reader: Reader): Read {
  const { cache } = reader;
  return {
    isLocal: request.after.startsWith(STORED_CURSOR),
    answer: () =>
      storedItems(cache).then((items) => encoded(api.InboxResponseSchema, items && readInbox(items, request))),
    learn(response) {
      if (response.case !== "rpc") return;
      const entries = fromBinary(api.InboxResponseSchema, response.value).entries.filter(
        ({ conversation }) => conversation,
      );
      const ids = entries.map(({ conversation }) => conversation?.conversation ?? "");
      void cache.change(ids, (cached, at) => cached.entry(entries[at] as api.InboxEntry));
      const { after, archived, requests, unread, favourites, spaces, conversations } = request;
      const areLatest = !(after || archived || requests || unread || favourites || spaces || conversations.length);
      if (areLatest) void cache.run(({ values }) => result(values.put(true, "listed")));
      reader.listed(entries, areLatest);
    },
  };
}

function show({ conversation, linearizable }: pb.ShowRequest, cache: Cache): Read {
  return {
    async answer() {
      const bytes = linearizable ? undefined : await stored(cache, "shown", conversation);
      return bytes && { case: "show", value: fromBinary(ConversationSchema, bytes) };
    },
    learn(response) {
      // The view, with its draft, is kept once: in the inbox entry.
      if (response.case === "show")
        cache.keep([[["shown", conversation], toBinary(ConversationSchema, { ...response.value, view: undefined })]]);
    },
  };
}

function participants({ conversation, after, limit }: pb.ListParticipantsRequest, cache: Cache): Read | undefined {
  if (after) return undefined;
  return {
    async answer() {
      const bytes = await stored(cache, "participants", conversation);
      const value = bytes && fromBinary(pb.ListParticipantsResponseSchema, bytes);
      if (value && limit && value.participants.splice(limit).length) value.next = value.participants.at(-1)?.user ?? "";
      return value && { case: "participants", value };
    },
    learn(response) {
      if (response.case === "participants")
        cache.keep([[["participants", conversation], toBinary(pb.ListParticipantsResponseSchema, response.value)]]);
    },
  };
}

/** Users without a cached profile are returned in `left`. */
function profiles(users: string[], cache: Cache, isWatch: boolean): Read {
  return {
    users,
    async answer() {
      const wanted = users.length ? users : [(await cache.run(async (_, { user }) => user)) ?? ""];
      const found = await Promise.all(wanted.map((user) => stored(cache, "profile", user)));
      const profiles = found.flatMap((bytes) => (bytes ? [fromBinary(pb.UserProfileSchema, bytes)] : []));
      const fields = { profiles, left: wanted.filter((_, at) => !found[at]) };
      if (!profiles.length) return undefined;
      if (isWatch) return encoded(api.WatchProfilesResponseSchema, create(api.WatchProfilesResponseSchema, fields));
      return { case: "profiles", value: create(pb.GetProfilesResponseSchema, fields) };
    },
    learn(response) {
      const watched = response.case === "rpc" ? fromBinary(api.WatchProfilesResponseSchema, response.value) : undefined;
      const { profiles = [] } = watched ?? (response.case === "profiles" ? response.value : {});
      cache.keep(profiles.map((profile) => [["profile", profile.user], toBinary(pb.UserProfileSchema, profile)]));
    },
  };
}
