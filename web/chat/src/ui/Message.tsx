// The rows of a conversation.

import { create } from "@bufbuild/protobuf";
import {
  changeOf,
  type EditRequest,
  type Event,
  EventKind,
  EventSchema,
  forwardedFrom,
  inThread,
  isPostReply,
  isQueuedFile,
  isThreadOnly,
  Relation,
} from "@stentor/client";
import type { VNode } from "preact";
import { type Outcome, shownAs } from "../model/outcomes.js";
import { mentions, type Room } from "../model/room.js";
import { clock } from "../text/time.js";
import { sentence, summary } from "../text/words.js";
import { t } from "../texts/index.js";
import { Body } from "./Body.js";
import { BotButtons } from "./bots/Buttons.js";
import { ThreadSummary } from "./controls/Threads.js";
import { QueuedFiles } from "./media/Tray.js";
import { CardLink, SenderName } from "./Person.js";
import type { Pane } from "./pane.js";
import { Avatar, hue, Icon } from "./parts.js";

interface MessageProps {
  pane: Pane;
  event: Event;
  /** What it replies to, once that is loaded. */
  quoted: Event | undefined;
  /** The message before is of the same sender. */
  continues: boolean;
  /** An edit, a deletion or a reaction of the user waits for the server. */
  isChanging: boolean;
}

export function Message({ pane, event, quoted, continues, isChanging }: MessageProps): VNode {
  const { room } = pane;
  const { user, people } = room.chat;
  const [isOwn, name] = [event.sender === user, people.name(event.sender)];
  const isNamed = !isOwn && !room.partner && !continues;
  const classes = [
    isOwn ? "own" : !room.partner && "of-many",
    continues && "continues",
    !isOwn && mentions(event, user) && "mentions",
    pane.marked.value === event.seq && "linked",
    pane.thread === event.seq && "root",
  ];
  return (
    <article class={`message ${classes.filter(Boolean).join(" ")}`} data-seq={String(event.seq)} tabIndex={-1}>
      {isNamed && (
        <CardLink chat={room.chat} user={event.sender} class="portrait" isAvatar>
          <Avatar id={event.sender} name={name} />
        </CardLink>
      )}
      <div class="bubble">
        {isNamed ? (
          <CardLink chat={room.chat} user={event.sender} class={`sender ${hue(event.sender)}`}>
            <SenderName chat={room.chat} user={event.sender} />
          </CardLink>
        ) : (
          <bdi class="unseen">{isOwn ? t.core.you : people.label(event.sender)}</bdi>
        )}
        {event.relation === Relation.REPLY && !pane.thread && (
          <Quote room={room} event={quoted} onClick={() => showQuoted(pane, event.aboutSeq)} />
        )}
        <Origin room={room} event={event} />
        <Body room={room} event={event} />
        <small class="meta">
          {event.pinned && <Icon name="pin" label={t.controls.pinnedMark} />}
          {room.view.value?.saved.includes(event.seq) && <Icon name="bookmark" label={t.controls.savedMark} />}
          {event.vanishesMs > 0n && !event.deleted && <Icon name="timer" label={t.controls.vanishesMark} />}
          {event.editedSeq > 0n && !event.deleted && `${t.controls.edited} `}
          {clock(event.timeMs)}
          {isChanging ? <Waits /> : isOwn && <Marks room={room} seq={event.seq} />}
        </small>
        <BotButtons pane={pane} event={event} />
        <Responses pane={pane} event={event} />
      </div>
      {!event.deleted && (
        <button
          type="button"
          class="round more"
          tabIndex={-1}
          aria-label={t.controls.actions}
          aria-haspopup="dialog"
          onClick={({ currentTarget }) => (pane.menu.value = { seq: event.seq, anchor: currentTarget })}
        />
      )}
    </article>
  );
}

/** Shows a message of the loaded conversation, which can be a reply in a thread. */
export function showQuoted(pane: Pane, seq: bigint): void {
  const event = pane.timeline.find(seq);
  pane.show({ seq, thread: event && isThreadOnly(event) ? event.aboutSeq : undefined });
}

function Waits(): VNode {
  return (
    <span class="marks">
      <Icon name="clock" label={t.controls.waiting} />
    </span>
  );
}

function Origin({ room, event }: { room: Room; event: Pick<Event, "fields"> }): VNode | null {
  const author = forwardedFrom(event);
  if (author === undefined && !isPostReply(event)) return null;
  return (
    <small class="origin">
      {author === undefined ? t.controls.postReply : t.controls.forwardedFrom(room.chat.people.label(author))}
    </small>
  );
}

function Marks({ room, seq }: { room: Room; seq: bigint }): VNode {
  const { delivered, read } = room.marks.value;
  // In a group, the marks are those of the participant who is furthest.
  const isWaiting = (!!room.partner || seq > delivered) && room.waiting.has(seq);
  const state = isWaiting ? "waitsForRecipient" : seq <= read ? "read" : seq <= delivered ? "delivered" : "sent";
  return (
    <span class={`marks ${state}`} title={t.controls[state]}>
      <Icon name={isWaiting ? "hourglass" : state === "sent" ? "tick" : "ticks"} label={t.controls[state]} />
    </span>
  );
}

export function toggleReaction(room: Room, event: Event, reaction: string): void {
  const { seq, reactions } = room.changed(event);
  const remove = reactions.some((known) => known.reaction === reaction && known.own);
  room.react(seq, reaction, remove);
}

function Responses({ pane, event }: { pane: Pane; event: Event }): VNode | null {
  const hasThread = event.replies > 0 && pane.thread !== event.seq;
  if (!hasThread && !event.reactions.length) return null;
  const showReactors = (click: MouseEvent): void => {
    click.preventDefault();
    pane.menu.value = { seq: event.seq, anchor: click.currentTarget as Element, step: "reactors" };
  };
  return (
    <div class="chips">
      {event.reactions.map(({ reaction, count, own }) => (
        <button
          key={reaction}
          type="button"
          aria-pressed={own}
          onClick={() => toggleReaction(pane.room, event, reaction)}
          onContextMenu={showReactors}
        >
          <bdi>{reaction}</bdi> {count}
        </button>
      ))}
      {hasThread && <ThreadSummary pane={pane} event={event} />}
    </div>
  );
}

export function Quote({ room, event, onClick }: { room: Room; event: Event | undefined; onClick: () => void }): VNode {
  const { label: name } = room.chat.people;
  return (
    <button type="button" class={`quote lines ${hue(event?.sender ?? "")}`} onClick={onClick}>
      <bdi class="sender">{event && !event.hidden ? name(event.sender) : t.controls.message}</bdi>
      <span dir="auto">{event ? summary(event, name) : "…"}</span>
    </button>
  );
}

export function Happening({ room, event }: { room: Room; event: Event }): VNode {
  return (
    <p class="note" data-seq={String(event.seq)} tabIndex={-1}>
      {summary(event, room.chat.people.label)}
    </p>
  );
}

/** Repeats an edit that was made while its message was pending. The store forgets that message's seq with a reload. */
function editAgain({ room, timeline }: Pane, request: EditRequest, clientId: string): void {
  const seq = timeline.events.find((event) => event.clientId === clientId && event.sender === room.chat.user)?.seq;
  const fresh = { ...request, seq: seq ?? 0n, clientId: crypto.randomUUID() };
  room.chat.stores.outgoing.edit(fresh, { clientId }).catch(() => {});
}

/** A send of this device that is no event: not yet, or since it was refused. */
export function Outgoing({ pane, send, refusal }: Outcome & { pane: Pane }): VNode {
  const { room } = pane;
  const { kind, contentType, entities, text, body } = shownAs(send);
  const content: Event["content"] = text ? { case: "text", value: text } : { case: "body", value: body };
  const event = create(EventSchema, {
    kind: kind || EventKind.MESSAGE,
    sender: room.chat.user,
    contentType,
    entities,
    content,
    files: send.files.filter((id) => !isQueuedFile(id)).map((id) => ({ id })),
  });
  // Online, the button would only flash.
  const offersEdit = !refusal && text && room.chat.status.value.state !== "online" && forwardedFrom(send) === undefined;
  const again = (): void => {
    room.outcomes.dismiss(send);
    const { $typeName, $unknown, conversation, sendNo, doneNo, clientId, firstTryMs, sentAtMs, ...message } = send;
    const change = changeOf(send);
    if (change?.type === "edit" && change.pending && !change.request.seq)
      editAgain(pane, change.request, change.pending);
    // Under the same id, one that has arrived after all is not doubled.
    else if (refusal?.maybeDone) room.send({ ...message, clientId });
    else room.send(isThreadOnly(send) ? inThread(send.replyTo, message) : message);
  };
  return (
    <article class="message own continues">
      <div class="bubble">
        <Origin room={room} event={send} />
        <Body room={room} event={event} />
        {send.files.some(isQueuedFile) && <QueuedFiles room={room} send={send} isRefused={!!refusal} />}
        {offersEdit && (
          <div class="chips">
            <button type="button" onClick={() => pane.editPending(send)}>
              {t.controls.edit}
            </button>
          </div>
        )}
        {refusal ? (
          <div class="chips">
            <span role="alert" class="problem">
              {(refusal.maybeDone ? t.controls.perhapsNotSent : t.controls.notSent)(sentence(refusal))}
            </span>
            <button type="button" onClick={again}>
              {t.controls.sendAgain}
            </button>
            <button type="button" onClick={() => room.discard(send)}>
              {t.controls.discard}
            </button>
          </div>
        ) : (
          <small class="meta">
            {clock(send.sentAtMs)}
            <Waits />
          </small>
        )}
      </div>
    </article>
  );
}
