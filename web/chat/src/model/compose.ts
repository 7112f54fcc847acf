// What the composer's text becomes: a message or an edit, with its marks and mentions.

import { type Event, EventKind, text } from "@stentor/client";
import { type Direction, directionOf, hasRtl } from "../text/direction.js";
import { type Marked, parse, pieces, unparse, verbatim } from "../text/markup.js";
import { type Handles, handlesOf, type Person, withHandles } from "../text/mentions.js";
import { Draft } from "./draft.js";
import { shortcodes } from "./emoji.js";
import type { Room, Task } from "./room.js";

const ACTION = "/me ";

export interface Composed extends Marked {
  kind: EventKind;
}

/** Who can be mentioned: the loaded participants and the senders of loaded messages, recent senders first. */
export function mentionable(room: Room): Person[] {
  const senders = room.timeline.events.map(({ sender }) => sender).reverse();
  const users = new Set([...senders, ...room.participants.value.map(({ user }) => user)]);
  return withHandles([...users].filter(Boolean), room.chat.people.name);
}

/** Names are loaded only for a text that needs them. */
function handlesFor(room: Room, typed: string): Handles {
  return handlesOf(typed.includes("@") ? mentionable(room) : []);
}

/** The direction of a draft. It loads no messages, so that the list of conversations can ask too. */
export function draftDirection(room: Room, typed: string): Direction | undefined {
  if (!typed.includes("@") || !hasRtl(typed)) return undefined;
  const users = room.partner ? [room.partner] : room.participants.value.map(({ user }) => user);
  const { text, entities } = verbatim(typed, handlesOf(withHandles(users, room.chat.people.name)));
  return directionOf(pieces(text, entities));
}

/** Only blank space around the whole text is dropped. The indentation of the first line stays. */
export function trimmed(typed: string): string {
  return typed.trimEnd().replace(/^\s*\n/, "");
}

export function compose(room: Room, draft: Draft, task: Task | undefined, asTyped = draft.isVerbatim.value): Composed {
  const typed = trimmed(draft.text.value);
  const handles = handlesFor(room, typed);
  if (asTyped) return { ...verbatim(typed, handles, draft.original), kind: EventKind.MESSAGE };
  if (task?.kind !== "edit" && typed.startsWith(ACTION))
    return { ...parse(typed.slice(ACTION.length), handles, shortcodes), kind: EventKind.ACTION };
  return { ...parse(typed, handles, shortcodes), kind: EventKind.MESSAGE };
}

/** The text of a message, to be edited. Where marks cannot express it, it is edited as it stands and keeps its entities. */
export function editDraft(room: Room, event: Event): Draft {
  const original = { text: text(event), entities: event.entities };
  const typed = unparse(original, handlesFor(room, original.text), shortcodes);
  const draft = new Draft();
  draft.write(typed ?? original.text);
  if (typed === undefined) [draft.original, draft.isVerbatim.value] = [original, true];
  return draft;
}
