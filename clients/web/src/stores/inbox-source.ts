// Reads pages of the inbox. During a rolling upgrade the cluster has no `Inbox`, and `List` stands in, without last messages.

import { create, type MessageInitShape } from "@bufbuild/protobuf";
import type { Client } from "../client.js";
import {
  type InboxEntry,
  type InboxRequestSchema,
  type InboxResponse,
  InboxResponseSchema,
} from "../gen/stentor/v1/api_pb.js";
import type { Conversation } from "../gen/stentor/v1/event_pb.js";

export type InboxQuery = MessageInitShape<typeof InboxRequestSchema>;
export type Source = Pick<Client, "inbox" | "list">;

/** The most that one call takes or returns. */
export const PAGE = 100;

export function sourceWithFields(client: Source): Source {
  return {
    inbox: (request) => client.inbox({ ...request, withFields: true }),
    list: (request) => client.list({ ...request, withFields: true }),
  };
}

export async function readPage(client: Source, query: InboxQuery): Promise<InboxResponse> {
  try {
    return await client.inbox(query);
  } catch (error) {
    // A gateway of 0.2.0 refuses an unknown method as malformed.
    if (!["NOT_BUILT", "MALFORMED"].includes(Object(error).reason)) throw error;
  }
  const all: Conversation[] = [];
  for (let [after, more] = ["", !query.requests]; more; more = !!after) {
    const page = await client.list({ after, archived: query.conversations ? undefined : !!query.archived });
    all.push(...page.conversations.filter(({ conversation }) => query.conversations?.includes(conversation) ?? true));
    after = page.next;
  }
  const entries = all.map((conversation) => ({ conversation, activityMs: conversation.newestMs }));
  return create(InboxResponseSchema, { entries });
}

/** The entries of those of these conversations that the user is in. With `onPartial`, unavailable shards are skipped. */
export async function readEntries(
  client: Source,
  conversations: string[],
  onPartial?: () => void,
): Promise<InboxEntry[]> {
  const entries: InboxEntry[] = [];
  try {
    // Pages could miss a conversation that moves up meanwhile, so the rest is asked for by name.
    for (let rest = conversations; rest.length;) {
      const page = await readPage(client, { conversations: rest, limit: PAGE, allowPartial: !!onPartial });
      if (page.partial) onPartial?.();
      const got = new Set(page.entries.map(({ conversation }) => conversation?.conversation));
      entries.push(...page.entries);
      rest = page.next && got.size ? rest.filter((id) => !got.has(id)) : [];
    }
    return entries;
  } catch (error) {
    if (Object(error).reason !== "BAD_ID") throw error;
    if (conversations.length === 1) return [];
    return (await Promise.all(conversations.map((id) => readEntries(client, [id], onPartial)))).flat();
  }
}
