// Bots around the composer: the first contact, who reads along, commands and the reply keyboard.

import { type Event, isMessage, menuOf, type ReplyKeyboard } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import type { Draft } from "../../model/draft.js";
import type { Room } from "../../model/room.js";
import { isCommand, type Offer, privateReceiver } from "../../text/commands.js";
import { isolated } from "../../text/words.js";
import { t } from "../../texts/index.js";
import { brief } from "../Body.js";
import { type Pane, useTimeline } from "../pane.js";
import { Icon } from "../parts.js";
import { AnswerAnnouncer, showAnswer } from "./Answers.js";
import { AppButton } from "./Buttons.js";
import { openMiniApp } from "./MiniApp.js";

/** Keeps the open conversation's bots current, and names those that read everything. */
export function BotNotes({ room }: { room: Room }): VNode {
  const shown = room.shown.value;
  useEffect(() => void (shown && room.bots.load()), [room, shown]);
  const readers = room.partner ? [] : room.bots.all.filter(({ readsAll }) => readsAll);
  const names = readers.map(({ user }) => isolated(room.chat.people.label(user))).join(t.bots.comma);
  return (
    <>
      {names && <p class="bot-readers">{t.bots.readers(names)}</p>}
      <AnswerAnnouncer room={room} />
    </>
  );
}

/** Bots expect `/start` as the first message. */
export function StartBar({ pane }: { pane: Pane }): VNode | null {
  const { room, timeline } = pane;
  const isOwn = (event: Event): boolean => isMessage(event) && event.sender === room.chat.user;
  if (pane.thread || !room.partner || !room.bots.all.length || !timeline.isLoaded) return null;
  if (timeline.hasOlder || timeline.hasNewer || timeline.events.some(isOwn) || room.outcomes.all.value.length)
    return null;
  const fields = room.chat.people.profile(room.partner)?.fields ?? {};
  // Word filters check each field alone, so the two must not form one word.
  const description = [fields["stentor.description"], fields["stentor.description+"]].filter(Boolean).join(" ");
  return (
    <div class="bot-start">
      <span class="quiet">
        {t.bots.startHint(isolated(room.title))} {description && <bdi>{description}</bdi>}
      </span>
      <button type="button" class="primary" onClick={() => pane.send({ text: "/start" })}>
        {t.bots.start}
      </button>
    </div>
  );
}

/** Opens the mini-app of a bot in its direct conversation. */
export function MenuButton({ room }: { room: Room }): VNode | null {
  const bot = room.bots.all.find(({ user }) => user === room.partner)?.user;
  const menu = bot && menuOf(room.shown.value?.details?.fields, room.chat.people.profile(bot)?.fields);
  if (!bot || !menu) return null;
  const open = (): void => openMiniApp({ room, seq: 0n, bot, url: menu.app, title: menu.text });
  return (
    <button type="button" class="round" aria-label={menu.text} title={menu.text} aria-haspopup="dialog" onClick={open}>
      <Icon name="expand" />
    </button>
  );
}

/** Whether a text is a private command, or may be one since the bots are not known yet. */
export function mayBePrivate({ bots, partner }: Room, typed: string): boolean {
  if (!isCommand(typed) || (partner && !bots.isBot(partner))) return false;
  return !bots.isKnown || !!privateReceiver(bots.all, typed);
}

/** Sends a private command to its bot, and any other one by `sendMessage`. After a failure the text returns to the draft. */
export async function sendCommand(pane: Pane, draft: Draft, typed: string, sendMessage: () => void): Promise<void> {
  const { bots, chat } = pane.room;
  try {
    if (!bots.isKnown && chat.status.value.state === "online") await bots.load();
    if (!bots.isKnown) throw new Error(t.bots.needsConnection);
    const bot = privateReceiver(bots.all, typed);
    if (!bot) return sendMessage();
    const answer = await bots.invoke(bot, typed, pane.thread);
    if (answer) showAnswer(pane, bot, answer, false);
  } catch (error) {
    chat.report(error);
    draft.write([typed, draft.text.value].filter(Boolean).join("\n"));
  }
}

interface OffersProps {
  id: string;
  offers: Offer[];
  place: number;
  onChoose: (offer: Offer) => void;
}

export function Offers({ id, offers, place, onChoose }: OffersProps): VNode {
  useEffect(() => document.getElementById(`${id}-${place}`)?.scrollIntoView({ block: "nearest" }), [id, place]);
  return (
    <div
      id={id}
      class="suggestions commands"
      role="listbox"
      aria-label={t.bots.commands}
      onMouseDown={(event) => event.preventDefault()}
    >
      {offers.map((offer, at) => (
        <button
          key={offer.text}
          id={`${id}-${at}`}
          type="button"
          class="plain"
          role="option"
          tabIndex={at === place ? 0 : -1}
          aria-selected={at === place}
          onClick={() => onChoose(offer)}
        >
          <strong>{offer.text}</strong> <bdi class="quiet">{offer.description}</bdi>{" "}
          {offer.isPrivate && <span class="bot-badge">{t.bots.privateCommand}</span>}
        </button>
      ))}
    </div>
  );
}

export interface Keys {
  event: Event;
  keyboard: ReplyKeyboard;
  isOpen: boolean;
}

/** A keyboard for one use closes with the user's next message. */
export function useKeys({ room, timeline, thread }: Pane): Keys | undefined {
  useTimeline(timeline);
  const found = thread ? undefined : room.bots.keyboard();
  if (!found) return undefined;
  const [{ seq }, toggled] = [found.event, room.bots.toggled.value];
  const isAnswer = (event: Event): boolean => event.seq > seq && isMessage(event) && event.sender === room.chat.user;
  const isUsed = found.keyboard.once && (timeline.events.some(isAnswer) || seq < (timeline.events[0]?.seq ?? 0n));
  return { ...found, isOpen: toggled?.seq === seq ? toggled.isOpen : !isUsed };
}

export function KeysToggle({ room, keys: { event, isOpen } }: { room: Room; keys: Keys }): VNode {
  return (
    <button
      type="button"
      class="round keys-toggle"
      aria-label={t.bots.keyboard}
      title={t.bots.keyboard}
      aria-expanded={isOpen}
      onClick={() => (room.bots.toggled.value = { seq: event.seq, isOpen: !isOpen })}
    >
      <Icon name="keys" />
    </button>
  );
}

interface KeyboardProps {
  pane: Pane;
  draft: Draft;
  keys: Keys;
}

export function Keyboard({ pane, draft, keys: { event, keyboard } }: KeyboardProps): VNode {
  const { room } = pane;
  const press = (text: string): void => {
    // In a group, the bot gets only replies to it.
    const send = (): void => pane.send({ text, replyTo: room.partner ? undefined : event.seq });
    if (mayBePrivate(room, text)) void sendCommand(pane, draft, text, send);
    else send();
    if (keyboard.once) room.bots.toggled.value = { seq: event.seq, isOpen: false };
    pane.scroller.toEnd();
  };
  return (
    <fieldset class="bot-buttons keys" aria-label={t.bots.keyboard}>
      {keyboard.rows.map((row, at) => (
        <div key={at}>
          {row.map(({ text, app }, at) =>
            app ? (
              <AppButton key={at} pane={pane} event={event} text={text} url={app} />
            ) : (
              <button key={at} type="button" onClick={() => press(text)}>
                <bdi>{brief(text)}</bdi>
              </button>
            ),
          )}
        </div>
      ))}
    </fieldset>
  );
}
