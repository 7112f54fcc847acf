// The rows of a conversation.

import { create } from "@bufbuild/protobuf";
import { type Event, EventKind, EventSchema, Relation } from "@stentor/client";
import type { VNode } from "preact";
import type { Outcome } from "../model/outcomes.js";
import { mentions, type Room } from "../model/room.js";
import { clock } from "../text/time.js";
import { counted, sentence, summary } from "../text/words.js";
import { Body } from "./Body.js";
import type { Pane } from "./pane.js";
import { Avatar, hue, Icon } from "./parts.js";

interface MessageProps {
  pane: Pane;
  event: Event;
  /** What it replies to, once that is loaded. */
  quoted: Event | undefined;
  /** The message before is of the same sender. */
  continues: boolean;
}

export function Message({ pane, event, quoted, continues }: MessageProps): VNode {
  const { room } = pane;
  const { user, people } = room.chat;
  const [isOwn, name] = [event.sender === user, people.name(event.sender)];
  const isNamed = !isOwn && !room.partner && !continues;
  const classes = [
    isOwn ? "own" : !room.partner && "of-many",
    continues && "continues",
    !isOwn && mentions(event, user) && "mentions",
  ];
  return (
    <article class={`message ${classes.filter(Boolean).join(" ")}`} data-seq={String(event.seq)} tabIndex={-1}>
      {isNamed && <Avatar id={event.sender} name={name} />}
      <div class="bubble">
        <bdi class={isNamed ? `sender ${hue(event.sender)}` : "unseen"} title={event.sender}>
          {isOwn ? "You" : name}
        </bdi>
        {event.relation === Relation.REPLY && !pane.thread && (
          <Quote room={room} event={quoted} onClick={() => pane.scroller.jump(event.aboutSeq)} />
        )}
        <Body room={room} event={event} />
        <small class="meta">
          {event.pinned && <Icon name="pin" label="Pinned" />}
          {event.vanishesMs > 0n && !event.deleted && <Icon name="clock" label="Vanishes" />}
          {event.editedSeq > 0n && !event.deleted && "edited "}
          {clock(event.timeMs)}
          {isOwn && <Marks room={room} seq={event.seq} />}
        </small>
        {(event.reactions.length > 0 || event.replies > 0) && <Responses pane={pane} event={event} />}
      </div>
      {!event.deleted && (
        <button
          type="button"
          class="round more"
          tabIndex={-1}
          aria-label="Message actions"
          aria-haspopup="dialog"
          onClick={({ currentTarget }) => (pane.menu.value = { seq: event.seq, anchor: currentTarget })}
        />
      )}
    </article>
  );
}

function Marks({ room, seq }: { room: Room; seq: bigint }): VNode {
  const { delivered, read } = room.marks.value;
  const label = seq <= read ? "Read" : seq <= delivered ? "Delivered" : "Sent";
  return (
    <span class={`marks ${label.toLowerCase()}`} title={label}>
      <Icon name={label === "Sent" ? "tick" : "ticks"} label={label} />
    </span>
  );
}

export function toggleReaction(room: Room, { seq, reactions }: Event, reaction: string): void {
  const remove = reactions.some((known) => known.reaction === reaction && known.own);
  room.client.react({ conversation: room.id, seq, reaction, remove }).catch(room.chat.report);
}

function Responses({ pane: { room, side, thread }, event }: { pane: Pane; event: Event }): VNode {
  return (
    <div class="chips">
      {event.reactions.map(({ reaction, count, own }) => (
        <button key={reaction} type="button" aria-pressed={own} onClick={() => toggleReaction(room, event, reaction)}>
          <bdi>{reaction}</bdi> {count}
        </button>
      ))}
      {event.replies > 0 && thread !== event.seq && (
        <button type="button" class="accent" onClick={() => (side.value = event.seq)}>
          {counted(event.replies, "reply", "replies")}
          {event.unreadReplies > 0 && event.repliedSeq > room.unread.read.value && (
            <strong>, {event.unreadReplies} new</strong>
          )}
        </button>
      )}
    </div>
  );
}

export function Quote({ room, event, onClick }: { room: Room; event: Event | undefined; onClick: () => void }): VNode {
  const { name } = room.chat.people;
  return (
    <button type="button" class={`quote lines ${hue(event?.sender ?? "")}`} onClick={onClick}>
      <bdi class="sender">{event && !event.hidden ? name(event.sender) : "Message"}</bdi>
      <span dir="auto">{event ? summary(event, name) : "…"}</span>
    </button>
  );
}

export function Happening({ room, event }: { room: Room; event: Event }): VNode {
  return (
    <p class="note" data-seq={String(event.seq)} tabIndex={-1}>
      {summary(event, room.chat.people.name)}
    </p>
  );
}

/** A send of this device that is no event: not yet, or since it was refused. */
export function Outgoing({ room, send, refusal }: Outcome & { room: Room }): VNode {
  const { kind, contentType, entities, text, body, replyTo } = send;
  const content: Event["content"] = text ? { case: "text", value: text } : { case: "body", value: body };
  const event = create(EventSchema, {
    kind: kind || EventKind.MESSAGE,
    sender: room.chat.user,
    contentType,
    entities,
    content,
  });
  const again = (): void => {
    room.outcomes.dismiss(send);
    // Under the same id, one that has arrived after all is not doubled.
    room.send({ kind, contentType, entities, text, body, replyTo, clientId: refusal?.maybeDone ? send.clientId : "" });
  };
  return (
    <article class="message own continues">
      <div class="bubble">
        <Body room={room} event={event} />
        {refusal ? (
          <div class="chips">
            <span role="alert" class="problem">
              {refusal.maybeDone ? "Perhaps not sent." : "Not sent."} {sentence(refusal.message)}
            </span>
            <button type="button" onClick={again}>
              Send again
            </button>
            <button type="button" onClick={() => room.outcomes.dismiss(send)}>
              Discard
            </button>
          </div>
        ) : (
          <small class="meta">
            {clock(send.sentAtMs)}
            <span class="marks">
              <Icon name="clock" label="Waiting to be sent" />
            </span>
          </small>
        )}
      </div>
    </article>
  );
}
