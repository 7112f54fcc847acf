// The first conversations of the inbox without their content. A page of the inbox waits for the encryption module, and for the
// decryption of all that its conversations have missed. The outline waits for neither.

import type { Client } from "../client.js";
import { Conversations } from "../gen/stentor/v1/api_pb.js";
import { type InboxItem, itemOf } from "./inbox-item.js";
import { Cell, type ReadableStore } from "./store.js";

const ROWS = 30;

/** It is read once for the first subscriber, and stays empty if that fails. */
export function inboxOutline(client: Client): ReadableStore<readonly InboxItem[]> {
  const read = async (): Promise<void> => {
    // The encryption layer answers it.
    const method = { ...Conversations.method.inbox, name: "InboxOutline" };
    const { entries } = await client.call(method, { limit: ROWS, allowPartial: true });
    if (cell.isActive) cell.set(entries.map((entry) => itemOf(entry, client.identity?.user ?? "")));
  };
  const cell = new Cell<readonly InboxItem[]>([], () => {
    if (client.endpoint.encryption) read().catch(() => {});
    return () => cell.set([]);
  });
  return cell;
}
