// What bots say outside of messages: notices, dialogs, private rows and answers that are still being written.

import { signal } from "@preact/signals";
import type { BotAnswer } from "@stentor/client";
import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect } from "preact/hooks";
import type { Note } from "../../model/bot-answers.js";
import type { Chat } from "../../model/chat.js";
import { useStore } from "../../model/mirror.js";
import type { Room } from "../../model/room.js";
import { clock } from "../../text/time.js";
import { t } from "../../texts/index.js";
import { Folded } from "../Body.js";
import { tell } from "../controls/common.js";
import { SenderName } from "../Person.js";
import type { Pane } from "../pane.js";
import { Avatar, Dialog, hue } from "../parts.js";

/** A longer answer cannot be read while a notice shows. */
const NOTICE_CHARACTERS = 80;

const alerted = signal<{ bot: string; answer: BotAnswer } | undefined>(undefined);

/** Shows the answer to a press or a command of this tab. Only such an answer can open a dialog. */
export function showAnswer(pane: Pane, bot: string, answer: BotAnswer, isPress: boolean): void {
  const { text, url, alert } = answer;
  if (!text && !url) return;
  const isBrief = isPress && !alert && !url && text.length <= NOTICE_CHARACTERS;
  // A row at the end of the list is out of sight for a reader who has pressed an old button.
  const isDialog = alert || (isPress && !pane.scroller.atEnd.value);
  if (isBrief) tell(text);
  else if (isDialog && !alerted.value) alerted.value = { bot, answer };
  else pane.room.bots.answers.add(bot, answer, pane.thread);
}

export function BotAlert({ chat }: { chat: Chat }): VNode | null {
  const close = (): void => {
    alerted.value = undefined;
  };
  useLayoutEffect(() => close, [chat]);
  if (!alerted.value) return null;
  const { bot, answer } = alerted.value;
  return (
    <Dialog title={chat.people.label(bot)} onClose={close}>
      <div class="form">
        <p class="text" dir="auto">
          {answer.text}
        </p>
        <Address url={answer.url} />
        <button type="button" class="primary" autofocus onClick={close}>
          {t.bots.ok}
        </button>
      </div>
    </Dialog>
  );
}

function Address({ url }: { url: string | undefined }): VNode | null {
  return url ? (
    <a href={url} title={url} target="_blank" rel="noopener noreferrer">
      {t.bots.open(new URL(url).host)}
    </a>
  ) : null;
}

interface RowProps {
  room: Room;
  sender: string;
  kind: "private" | "streaming";
  children: ComponentChildren;
}

function Row({ room, sender, kind, children }: RowProps): VNode {
  const { chat } = room;
  const isOwn = sender === chat.user;
  const isNamed = !isOwn && !room.partner;
  return (
    <article class={`message ${kind} ${isOwn ? "own" : ""} ${isNamed ? "of-many" : ""}`}>
      {isNamed && (
        <span class="portrait">
          <Avatar id={sender} name={chat.people.name(sender)} />
        </span>
      )}
      <div class="bubble">
        {isNamed ? (
          <span class={`sender named ${hue(sender)}`}>
            <SenderName chat={chat} user={sender} />
          </span>
        ) : (
          <bdi class="unseen">{isOwn ? t.core.you : chat.people.label(sender)}</bdi>
        )}
        {children}
      </div>
    </article>
  );
}

/** The private rows of a list that stand behind the event `from` and before the event `to`. */
export function privateRows({ room, thread }: Pane, from: bigint, to?: bigint): VNode[] {
  const isHere = ({ after }: Note): boolean => after >= from && (to === undefined || after < to);
  return notesOf(room)
    .filter((note) => note.thread === thread && isHere(note))
    .map((note) => <PrivateRow key={`private ${note.id}`} room={room} note={note} />);
}

function notesOf({ bots, chat }: Room): Note[] {
  return bots.answers.notes.value.filter(({ sender }) => sender === chat.user || bots.isBot(sender));
}

function PrivateRow({ room, note }: { room: Room; note: Note }): VNode {
  return (
    <Row room={room} sender={note.sender} kind="private">
      <p class="text" dir="auto">
        <Folded whole={note.text} />
      </p>
      <Address url={note.url} />
      <small class="meta">
        {t.bots.onlyYou} · {clock(BigInt(note.timeMs))}
        <button type="button" class="plain accent" onClick={() => room.bots.answers.dismiss(note.id)}>
          {t.bots.dismiss}
        </button>
      </small>
    </Row>
  );
}

/** Reads the last private answer out. The list of messages is no live region. */
export function AnswerAnnouncer({ room }: { room: Room }): VNode {
  const last = notesOf(room).findLast(({ sender }) => sender !== room.chat.user);
  return (
    <div class="unseen" aria-live="polite">
      {last && <p key={last.id}>{`${room.chat.people.label(last.sender)}: ${last.text}`}</p>}
    </div>
  );
}

export function Streams({ room }: { room: Room }): VNode {
  const growing = useStore(room.chat.growing.of(room.id));
  const streams = room.isEncrypted ? [] : growing;
  return (
    <>
      {streams.map(({ bot, stream, text }) => (
        <Row key={`${bot}/${stream}`} room={room} sender={bot} kind="streaming">
          <p class="text" dir="auto" aria-busy="true">
            {text}
          </p>
          <small class="meta">{t.bots.writing}</small>
        </Row>
      ))}
    </>
  );
}
