// Events, presence and errors in words.

import {
  CallStep,
  type Card,
  type Content,
  cardOf,
  contentOf,
  EntityKind,
  type Event,
  EventKind,
  FileKind,
  HiddenReason,
  isMessage,
  PresenceState,
  Relation,
  Restriction,
  type Role,
  text,
  type UserPresence,
  whyUndecryptable,
} from "@stentor/client";
import { t } from "../texts/index.js";
import { directed, isolated } from "./direction.js";
import { pieces } from "./markup.js";
import { brief } from "./time.js";

type Name = (user: string) => string;

const SUMMARY_CHARACTERS = 200;

export { isolated };

/** An error or a refusal. The catalogue's text for its reason comes before the server's English message. */
export function sentence(error: unknown): string {
  const { reason = "", message = String(error) } = Object(error) as { reason?: string; message?: string };
  const words = (Object.hasOwn(t.core.refusals, reason) && t.core.refusals[reason]) || message;
  return words.charAt(0).toUpperCase() + words.slice(1) + (/[.!?…。！？”]$/.test(words) ? "" : t.core.fullStop);
}

export function roleName(role: Role): string {
  const { participant, reader, writer, admin, owner } = t.core.roles;
  return [participant, reader, writer, admin, owner][role] ?? participant;
}

/** An event in one line, for lists, quotes and notifications. */
export function summary(event: Event, name: Name): string {
  if (!isMessage(event)) return happening(event, (user) => isolated(name(user)));
  if (event.deleted) return t.core.deleted;
  if (whyUndecryptable(event)) return t.encryption.undecryptable;
  const card = cardOf(event);
  if (card) return shortened(cardSummary(card)).replace(/\s+/g, " ");
  const content = contentOf(event);
  if (content) return shortened(contentSummary(content)).replace(/\s+/g, " ");
  if (event.content.case !== "text" && !event.files.length) return t.core.unknownContent(event.contentType);
  const shown = pieces(text(event), event.entities).map((piece) =>
    piece.entities.some(({ kind }) => kind === EntityKind.SPOILER) ? { text: "▒▒▒", entities: [] } : piece,
  );
  return [filesSummary(event), shortened(directed(shown))].filter(Boolean).join(" · ");
}

/** It ends with a whole character. */
function shortened(words: string): string {
  return words.slice(0, SUMMARY_CHARACTERS).replace(/[\ud800-\udbff]$/, "");
}

function filesSummary({ files }: Event): string {
  const [first, ...others] = new Set(files.map(({ kind }) => kind));
  if (first === undefined) return "";
  if (first === FileKind.PICTURE && !others.length) return t.core.photos(files.length);
  const names: Partial<Record<FileKind, string>> = {
    [FileKind.VIDEO]: t.core.video,
    [FileKind.AUDIO]: t.core.audio,
    [FileKind.VOICE]: t.core.voice,
    [FileKind.STICKER]: t.core.sticker,
  };
  return (files.length === 1 && names[first]) || t.core.files(files.length);
}

function cardSummary({ type, title }: Card): string {
  return type === "invoice" ? t.bots.invoice.summary(title) : t.cards[type].summary(title);
}

function contentSummary(content: Content): string {
  switch (content.type) {
    case "poll":
      return t.core.poll(content.question);
    case "location":
      return t.core.location(content.name || `${content.latitude}, ${content.longitude}`);
    case "contact":
      return t.core.contact(content.name);
    case "sticker":
      return content.emoji || t.core.sticker;
    case "card":
      return content.title;
    case "invitation":
      return t.core.invitation(content.title);
    case "press":
      return t.core.pressed(content.button);
  }
}

function happening(event: Event, name: Name): string {
  const texts = t.core.events;
  if (event.hidden?.reason === HiddenReason.REDACTED) return texts.deletedForYou;
  if (event.hidden) return event.hidden.reason === HiddenReason.RETENTION ? texts.expired : texts.hidden;
  const [who, whom, isSelf] = [name(event.sender), name(event.subject), event.sender === event.subject];
  const { kind, relation, details, access } = event;
  // A channel that conceals its subscribers names no caller.
  if (event.call?.step === CallStep.STARTED && event.sender) return t.calls.started(who, event.call.video);
  if (event.call) return t.calls.kind(event.call.video);
  if (kind === EventKind.CREATED) return texts.created(who);
  if (kind === EventKind.PARTICIPANT_ADDED) return isSelf ? texts.joined(who) : texts.added(who, whom);
  if (kind === EventKind.PARTICIPANT_REMOVED) return isSelf ? texts.left(who) : texts.removed(who, whom);
  if (kind === EventKind.ROLE_CHANGED) return texts.roleChanged(who, whom, roleName(event.role));
  if (details?.title) return texts.named(who, isolated(details.title));
  if (details?.vanishAfterMs !== undefined) return (details.vanishAfterMs ? texts.vanishOn : texts.vanishOff)(who);
  if (details?.picture !== undefined) return texts.picture(who);
  if (relation === Relation.ENCRYPTION_ENABLED) return t.encryption.enabled(who);
  if (relation === Relation.COMMIT) return t.encryption.reset(who);
  if (relation === Relation.CLEARED) return texts.cleared(who);
  if (relation === Relation.PERMISSIONS) return texts.permissions(who);
  if (relation === Relation.LINK) return (access?.revoked ? texts.linkRevoked : texts.linkCreated)(who);
  if (relation === Relation.ASKED_TO_JOIN) return access?.refused ? texts.refused(who, whom) : texts.applied(whom);
  if (relation !== Relation.RESTRICTED) return texts.changed(who);
  if (access?.restriction === Restriction.BAN) return (access.lifted ? texts.unbanned : texts.banned)(who, whom);
  return (access?.lifted ? texts.unmuted : texts.muted)(who, whom);
}

/** The state as a CSS class. People read `stateLabel`. */
export function stateName(presence: UserPresence | undefined): string {
  return (presence?.state && PresenceState[presence.state]?.toLowerCase()) || "";
}

export function stateLabel(presence: UserPresence | undefined): string {
  return (t.core.states as Record<string, string>)[stateName(presence)] ?? "";
}

export function presenceLine(presence: UserPresence | undefined): string {
  const wasSeen = presence?.state === PresenceState.OFFLINE && presence.lastSeenMs;
  const state = wasSeen ? t.core.lastSeen(brief(presence.lastSeenMs)) : stateLabel(presence);
  return presence?.text ? `${state} · ${isolated(presence.text)}` : state;
}

export function typingLine(users: readonly string[], name: Name): string {
  if (users.length > 2) return t.core.severalTyping;
  const [first, second] = users.map((user) => isolated(name(user)));
  return first ? t.core.typing(first, second) : "";
}
