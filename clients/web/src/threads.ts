// Replies that stay in their thread (docs/sdks/api/messages.md, "Conventions of the web chat"). The cluster treats them
// as any other reply.

import type { Message } from "./core.js";
import { type Event, Relation } from "./gen/stentor/v1/event_pb.js";
import { randomId } from "./numbers.js";

const FIELD = "stentor.thread";
/** A deletion removes the fields, and an edit can. The client id stays. */
const ID_PREFIX = "thread:";

type Fields = Exclude<Message, string>;

/** `message` as a reply to `root` that the conversation's main list leaves out. */
export function inThread(root: bigint, message: Fields): Fields {
  const fields = { ...message.fields, [FIELD]: "only" };
  return { ...message, replyTo: root, fields, clientId: ID_PREFIX + randomId() };
}

/** Whether an event or a send is a reply that shows only in its thread. */
export function isThreadOnly(
  message: Pick<Event, "fields" | "clientId"> & ({ relation: Relation } | { replyTo: bigint }),
): boolean {
  const isReply = "relation" in message ? message.relation === Relation.REPLY : message.replyTo > 0n;
  return isReply && (message.fields[FIELD] === "only" || message.clientId.startsWith(ID_PREFIX));
}
