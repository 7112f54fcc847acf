// Shows queued edits, deletions and reactions before the server has them.

import { create } from "@bufbuild/protobuf";
import { type Event, EventSchema, Relation } from "../gen/stentor/v1/event_pb.js";
import type { Change } from "../outbox/changes.js";
import { relate, withoutContent } from "../relations.js";

/** The last result for each event, so that it keeps its identity. */
const results = new WeakMap<Event, { own: Change[]; changed: Event }>();

/** `event` as it will be after the changes of `user`. It may have their effect already. */
export function withChanges(event: Event, changes: readonly Change[], user: string): Event {
  const own = changes.filter((change) =>
    change.type === "edit" && change.pending
      ? change.pending === event.clientId && event.sender === user
      : change.request.seq === event.seq,
  );
  if (!own.length) return event;
  const last = results.get(event);
  if (last?.own.length === own.length && own.every((change, at) => change === last.own[at])) return last.changed;
  const changed = own.reduce((before, change) => apply(before, change, user), event);
  results.set(event, { own, changed });
  return changed;
}

function apply(event: Event, { type, request }: Change, sender: string): Event {
  if (type === "delete") return withoutContent(event);
  const later = { aboutSeq: event.seq, sender };
  if (type === "edit") {
    const { text, body, entities, fields } = request;
    const content: Event["content"] = body.length ? { case: "body", value: body } : { case: "text", value: text };
    const contentType = request.contentType || "text/plain; charset=utf-8";
    const edit = {
      ...later,
      relation: Relation.EDIT,
      seq: event.editedSeq + 1n,
      content,
      contentType,
      entities,
      fields,
    };
    return relate(event, create(EventSchema, edit), sender);
  }
  const { reaction, remove } = request;
  const isOwn = event.reactions.some((known) => known.reaction === reaction && known.own);
  // A moderator's removal shows when the server has made it.
  if (request.user || isOwn !== remove) return event;
  const relation = remove ? Relation.REACTION_REMOVED : Relation.REACTION_ADDED;
  return relate(event, create(EventSchema, { ...later, relation, reaction, seq: event.reactionsSeq + 1n }), sender);
}
