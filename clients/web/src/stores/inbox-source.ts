// Reads pages of the inbox.

import type { MessageInitShape } from "@bufbuild/protobuf";
import type { InboxEntry, InboxRequestSchema, InboxResponse } from "../gen/stentor/v1/api_pb.js";

export type InboxQuery = MessageInitShape<typeof InboxRequestSchema>;
export type ReadPage = (query: InboxQuery) => Promise<InboxResponse>;

/** The most that one call takes or returns. */
export const PAGE = 100;

/** The entries of those of these conversations that the user is in. With `onPartial`, unavailable shards are skipped. */
export async function readEntries(
  readPage: ReadPage,
  conversations: string[],
  onPartial?: () => void,
): Promise<InboxEntry[]> {
  const entries: InboxEntry[] = [];
  try {
    // Pages could miss a conversation that moves up meanwhile, so the rest is asked for by name.
    for (let rest = conversations; rest.length;) {
      const page = await readPage({ conversations: rest, limit: PAGE, allowPartial: !!onPartial });
      if (page.partial) onPartial?.();
      const got = new Set(page.entries.map(({ conversation }) => conversation?.conversation));
      entries.push(...page.entries);
      rest = page.next && got.size ? rest.filter((id) => !got.has(id)) : [];
    }
    return entries;
  } catch (error) {
    if (Object(error).reason !== "BAD_ID") throw error;
    if (conversations.length === 1) return [];
    return (await Promise.all(conversations.map((id) => readEntries(readPage, [id], onPartial)))).flat();
  }
}
