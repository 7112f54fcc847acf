// A live room in a dialog: its comments, viewers and applause. The user need not have joined it.

import "../styles/live.css";
import { signal, useSignal } from "@preact/signals";
import { type Event, isMessage, LiveRoom, Restriction, Role } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import type { Chat } from "../model/chat.js";
import { sentence, summary } from "../text/words.js";
import { t } from "../texts/index.js";
import { HOUR } from "./controls/common.js";
import { Report } from "./controls/Report.js";
import { Dialog, Field, Form, IconButton, Problem } from "./parts.js";

/** The conversation that is shown as a live room. */
export const watched = signal("");

const APPLAUSE = ["👏", "❤️", "😂", "😮"];
/** A reader within so many pixels of the end follows new comments. */
const NEAR_END_PX = 40;
const NAME_CHARACTERS = 40;

/** A comment carries a name, so that viewers load no profiles. Its author chooses it, so the user id is shown too. */
const nameOf = (event: Event): string => event.fields.name?.slice(0, NAME_CHARACTERS) || event.sender;

export function LiveDialog({ chat, conversation }: { chat: Chat; conversation: string }): VNode {
  const [opened, problem] = [useSignal<{ room?: LiveRoom }>({}), useSignal("")];
  useEffect(() => {
    const opening = LiveRoom.open(chat.client, conversation, { hides: (event) => !isMessage(event) || event.deleted });
    opening.then(
      (room) => room.on("change", () => (opened.value = { room })),
      (error) => (problem.value = sentence(error)),
    );
    return () => void opening.then((room) => room.close(), Boolean);
  }, [chat, conversation, opened, problem]);
  const { room } = opened.value;
  const failure = room?.ended ?? room?.error;
  return (
    <Dialog title={room?.shown.details?.title || conversation} onClose={() => (watched.value = "")}>
      <div class="live-room">
        <Problem text={problem.value || (failure ? sentence(failure) : "")} />
        {room && !room.ended && <Audience chat={chat} room={room} viewers={room.viewers} applause={room.applause} />}
        {room && <Comments chat={chat} room={room} events={room.events} />}
        {room && !room.ended && <Composer chat={chat} conversation={conversation} />}
      </div>
    </Dialog>
  );
}

interface Props {
  chat: Chat;
  room: LiveRoom;
}

function Audience({ chat, room, viewers, applause }: Props & Pick<LiveRoom, "viewers" | "applause">): VNode | null {
  if (!viewers && !room.shown.permissions?.live) return null;
  return (
    <div class="chips">
      <span class="quiet">{t.live.viewers(Math.max(viewers, 1))}</span>
      {APPLAUSE.map((emoji, reaction) => (
        <button
          key={emoji}
          type="button"
          aria-label={`${t.live.applause[reaction]} ${applause[reaction] ?? 0}`}
          onClick={() => chat.client.applaud(room.conversation, reaction)}
        >
          {emoji} {applause[reaction] || ""}
        </button>
      ))}
    </div>
  );
}

function Comments({ chat, room, events }: Props & Pick<LiveRoom, "events">): VNode {
  const [list, chosen] = [useRef<HTMLOListElement>(null), useSignal<Event | undefined>(undefined)];
  useLayoutEffect(() => {
    if (room.follows) list.current?.scrollTo(0, list.current.scrollHeight);
  }, [room, events]);
  const scrolled = ({ scrollHeight, scrollTop, clientHeight }: HTMLElement): void => {
    room.follows = scrollHeight - scrollTop - clientHeight < NEAR_END_PX;
  };
  const latest = (): void => {
    room.follows = true;
    void room.latest();
  };
  return (
    <>
      {room.isLoaded && !room.ended && !events.length && <p class="note">{t.live.none}</p>}
      <ol ref={list} aria-label={t.live.comments} onScroll={({ currentTarget }) => scrolled(currentTarget)}>
        {events.map((event) => (
          <li key={event.seq}>
            <p>
              <strong dir="auto">{nameOf(event)}</strong>{" "}
              {nameOf(event) !== event.sender && <bdi class="quiet">@{event.sender} </bdi>}
              <bdi>{summary(event, String)}</bdi>
            </p>
            <IconButton icon="menu" label={t.live.actions(nameOf(event))} onClick={() => (chosen.value = event)} />
          </li>
        ))}
      </ol>
      {room.hasNewer && (
        <button type="button" onClick={latest}>
          {t.live.latest}
        </button>
      )}
      {chosen.value && (
        <Actions chat={chat} room={room} event={chosen.value} onClose={() => (chosen.value = undefined)} />
      )}
    </>
  );
}

function Actions({ chat, room, event, onClose }: Props & { event: Event; onClose: () => void }): VNode {
  const [{ client }, { conversation }, reports] = [chat, room, useSignal(false)];
  const [isOwn, moderates] = [event.sender === chat.user, room.shown.role >= Role.ADMIN];
  const restrict = (restriction: Restriction, forMs: number) => (): Promise<void> =>
    client.restrict({ conversation, user: event.sender, restriction, forMs: BigInt(forMs) }).then(onClose);
  const remove = (): Promise<void> => client.delete({ conversation, seq: event.seq }).then(onClose);
  const report = async (): Promise<void> => {
    reports.value = true;
  };
  if (reports.value)
    return <Report room={{ chat, client, id: conversation, isEncrypted: false }} event={event} onClose={onClose} />;
  return (
    <Dialog title={t.live.actions(nameOf(event))} onClose={onClose}>
      {(isOwn || moderates) && <Form action={t.live.delete} onSubmit={remove} />}
      {!isOwn && <Form action={t.live.report} onSubmit={report} />}
      {!isOwn && moderates && <Form action={t.live.mute} onSubmit={restrict(Restriction.MUTE, HOUR)} />}
      {!isOwn && moderates && <Form action={t.live.ban} onSubmit={restrict(Restriction.BAN, 0)} />}
    </Dialog>
  );
}

function Composer({ chat, conversation }: { chat: Chat; conversation: string }): VNode {
  const name = chat.people.name(chat.user);
  return (
    <Form
      action={t.live.send}
      onSubmit={(field, form) =>
        chat.client.send(conversation, { text: field("comment"), fields: { name } }).then(() => form.reset())
      }
    >
      <Field label={t.live.comment} name="comment" required />
    </Form>
  );
}
