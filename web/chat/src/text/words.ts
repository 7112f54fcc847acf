// Events, presence and errors in words.

import {
  type Content,
  contentOf,
  EntityKind,
  type Event,
  EventKind,
  HiddenReason,
  isMessage,
  PresenceState,
  Relation,
  Restriction,
  Role,
  text,
  type UserPresence,
} from "@stentor/client";
import { pieces } from "./markup.js";
import { brief } from "./time.js";

type Name = (user: string) => string;

const SUMMARY_CHARACTERS = 200;

/** Keeps a name that is written from right to left from turning the sentence around it. */
const isolated = (words: string): string => `\u2068${words}\u2069`;

export function sentence(error: unknown): string {
  const words = error instanceof Error ? error.message : String(error);
  return words.charAt(0).toUpperCase() + words.slice(1) + (words.endsWith(".") ? "" : ".");
}

export function counted(count: number, one: string, many = `${one}s`): string {
  return `${count.toLocaleString()} ${count === 1 ? one : many}`;
}

export function roleName(role: Role): string {
  return Role[role]?.toLowerCase() ?? "participant";
}

/** An event in one line, for lists, quotes and notifications. */
export function summary(event: Event, name: Name): string {
  if (!isMessage(event)) return happening(event, (user) => isolated(name(user)));
  if (event.deleted) return "This message was deleted";
  const content = contentOf(event);
  if (content) return contentSummary(content).slice(0, SUMMARY_CHARACTERS).replace(/\s+/g, " ");
  if (event.content.case !== "text") return `A message of the type ${event.contentType}`;
  const shown = pieces(text(event), event.entities).map((piece) =>
    piece.entities.some(({ kind }) => kind === EntityKind.SPOILER) ? "▒▒▒" : piece.text,
  );
  return shown.join("").slice(0, SUMMARY_CHARACTERS);
}

function contentSummary(content: Content): string {
  switch (content.type) {
    case "poll":
      return `Poll: ${content.question}`;
    case "location":
      return `Location: ${content.name || `${content.latitude}, ${content.longitude}`}`;
    case "contact":
      return `Contact: ${content.name}`;
    case "sticker":
      return content.emoji || "Sticker";
    case "card":
      return content.title;
    case "invitation":
      return `Invitation to ${content.title || "a conversation"}`;
    case "press":
      return `Pressed ${content.button}`;
  }
}

function happening(event: Event, name: Name): string {
  if (event.hidden?.reason === HiddenReason.REDACTED) return "Deleted for you";
  if (event.hidden)
    return event.hidden.reason === HiddenReason.RETENTION
      ? "Older messages have expired"
      : "What happened here without you is not shown";
  const [who, whom, isSelf] = [name(event.sender), name(event.subject), event.sender === event.subject];
  const { kind, relation, details, access } = event;
  if (kind === EventKind.CREATED) return `${who} started the conversation`;
  if (kind === EventKind.PARTICIPANT_ADDED) return isSelf ? `${who} joined` : `${who} added ${whom}`;
  if (kind === EventKind.PARTICIPANT_REMOVED) return isSelf ? `${who} left` : `${who} removed ${whom}`;
  if (kind === EventKind.ROLE_CHANGED) return `${who} made ${whom} ${roleName(event.role)}`;
  if (details?.title) return `${who} named the conversation “${isolated(details.title)}”`;
  if (details?.vanishAfterMs !== undefined)
    return `${who} turned vanishing messages ${details.vanishAfterMs ? "on" : "off"}`;
  if (relation === Relation.CLEARED) return `${who} cleared the history`;
  if (relation === Relation.PERMISSIONS) return `${who} changed the permissions`;
  if (relation === Relation.LINK) return `${who} ${access?.revoked ? "revoked" : "made"} a join link`;
  if (relation === Relation.ASKED_TO_JOIN)
    return access?.refused ? `${who} did not let ${whom} in` : `${whom} asked to join`;
  if (relation !== Relation.RESTRICTED) return `${who} changed the conversation`;
  return `${who} ${access?.lifted ? "un" : ""}${access?.restriction === Restriction.BAN ? "banned" : "muted"} ${whom}`;
}

export function stateName(presence: UserPresence | undefined): string {
  return (presence?.state && PresenceState[presence.state]?.toLowerCase()) || "";
}

export function presenceLine(presence: UserPresence | undefined): string {
  const wasSeen = presence?.state === PresenceState.OFFLINE && presence.lastSeenMs;
  const state = wasSeen ? `last seen ${brief(presence.lastSeenMs)}` : stateName(presence);
  return presence?.text ? `${state} · ${isolated(presence.text)}` : state;
}

export function typingLine(users: string[], name: Name): string {
  if (users.length > 2) return "Several people are typing…";
  return users.length
    ? `${users.map(name).map(isolated).join(" and ")} ${users.length > 1 ? "are" : "is"} typing…`
    : "";
}
