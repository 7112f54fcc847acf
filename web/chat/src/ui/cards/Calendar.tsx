// A calendar event: its time, the responses, and its file.

import { useSignal } from "@preact/signals";
import { Attendance, type CalendarEvent, Cards } from "@stentor/client";
import type { VNode } from "preact";
import { useCallback } from "preact/hooks";
import "../../styles/cards.css";
import { cardsOf } from "../../model/cards.js";
import type { Room } from "../../model/room.js";
import { when } from "../../text/calendar.js";
import { locale, t } from "../../texts/index.js";
import { brief, Folded } from "../Body.js";
import type { CardProps } from "../CardBody.js";
import { duration, Paged } from "../controls/common.js";
import { Avatar, Dialog, Icon } from "../parts.js";
import { useCardState } from "./state.js";

const words = t.cards.event;
const RESPONSES = [
  [Attendance.ACCEPTED, "accepted"],
  [Attendance.TENTATIVE, "tentative"],
  [Attendance.DECLINED, "declined"],
] as const;
/** A full page of attendees. */
const PAGE = 100;
/** The browser has begun the download by then. */
const FILE_KEPT_MS = 60_000;

export function reminderWords(beforeMs: number): string {
  return beforeMs ? words.before(duration(beforeMs)) : words.atStart;
}

async function download(room: Room, seq: bigint): Promise<void> {
  const { name, text } = await room.client.call(Cards.method.getCalendarFile, { conversation: room.id, seq });
  const href = URL.createObjectURL(new Blob([text], { type: "text/calendar;charset=utf-8" }));
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), FILE_KEPT_MS);
}

export function CalendarCard({ room, event: { seq }, card }: CardProps<CalendarEvent>): VNode {
  const [state, isListing] = [useCardState(room, seq), useSignal(false)];
  /** What was chosen here, until the state has it. */
  const chosen = useSignal<Attendance | undefined>(undefined);
  const own = chosen.value ?? state?.own;
  const respond = async (attendance: Attendance): Promise<void> => {
    const isWaiting = chosen.value !== undefined;
    chosen.value = attendance === own ? Attendance.UNSPECIFIED : attendance;
    // One response at a time, so that they cannot overtake each other.
    if (isWaiting) return;
    for (let sent: Attendance | undefined; chosen.value !== sent;) {
      sent = chosen.value;
      const request = { conversation: room.id, seq, attendance: sent };
      await room.client.call(Cards.method.respond, request).catch(room.chat.report);
      await cardsOf(room).refresh(seq);
    }
    chosen.value = undefined;
  };
  const count = RESPONSES.reduce((sum, [, name]) => sum + (state?.[name] ?? 0), 0);
  return (
    <fieldset class="card calendar" disabled={!state}>
      <legend dir="auto">{brief(card.title)}</legend>
      <p class="fact">
        <Icon name="calendar" /> <span>{when(card, locale)}</span>
      </p>
      {card.location && (
        <p class="fact" dir="auto">
          <Icon name="place" />{" "}
          <span>
            <Folded whole={card.location} />
          </span>
        </p>
      )}
      {card.description && (
        <p class="text" dir="auto">
          <Folded whole={card.description} />
        </p>
      )}
      <fieldset class="attendance" aria-label={words.response}>
        {RESPONSES.map(([attendance, name]) => (
          <button key={name} type="button" aria-pressed={own === attendance} onClick={() => respond(attendance)}>
            {words[name]} <small>{state?.[name] || ""}</small>
          </button>
        ))}
      </fieldset>
      {card.remind_before_ms !== undefined && (
        <small class="quiet">{words.reminds(reminderWords(card.remind_before_ms))}</small>
      )}
      <div class="card-links">
        <button type="button" class="plain accent" onClick={() => download(room, seq).catch(room.chat.report)}>
          <Icon name="download" /> {words.download}
        </button>
        {count > 0 && (
          <button type="button" class="plain accent" aria-haspopup="dialog" onClick={() => (isListing.value = true)}>
            {words.responses(count)}
          </button>
        )}
      </div>
      {isListing.value && (
        <Dialog title={words.responses(count)} onClose={() => (isListing.value = false)}>
          <Attendees room={room} seq={seq} />
        </Dialog>
      )}
    </fieldset>
  );
}

function Attendees({ room, seq }: { room: Room; seq: bigint }): VNode {
  const { people } = room.chat;
  const load = useCallback(
    async (attendeesAfter: string) => {
      const { cards } = await room.client.call(Cards.method.get, {
        conversation: room.id,
        seqs: [seq],
        attendeesAfter,
      });
      const items = cards[0]?.attendees ?? [];
      return { items, next: items[PAGE - 1]?.user ?? "" };
    },
    [room, seq],
  );
  return (
    <Paged
      load={load}
      empty={words.noResponses}
      row={({ user, attendance }) => (
        <li key={user} class="attendee">
          <Avatar id={user} name={people.name(user)} />
          <bdi>{people.label(user)}</bdi>
          <small class="quiet">{RESPONSES.map(([known, name]) => known === attendance && words[name])}</small>
        </li>
      )}
    />
  );
}
