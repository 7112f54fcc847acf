// The open conversation, and what is open beside it.

import { signal } from "@preact/signals";
import { isMessage, isThreadOnly, PresenceState, Timeline } from "@stentor/client";
import type { ComponentChildren, VNode } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { target } from "../model/links.js";
import type { Room } from "../model/room.js";
import { MessageSearch } from "../model/search.js";
import { hasVanished } from "../model/threads.js";
import { presenceLine, stateName, summary, typingLine } from "../text/words.js";
import { t } from "../texts/index.js";
import { BotBadge } from "./bots/Badge.js";
import { BotNotes } from "./bots/Composing.js";
import { Composer } from "./Composer.js";
import { CallButtons, JoinBanner } from "./calls/InRoom.js";
import { ScheduledList } from "./controls/ScheduledList.js";
import { SendingNotes } from "./controls/Sending.js";
import { ThreadList, UnreadThreads } from "./controls/Threads.js";
import { Details } from "./Details.js";
import { Lock, Warnings } from "./encryption/InRoom.js";
import { WaitingNotes } from "./encryption/Waiting.js";
import { Quote, showQuoted } from "./Message.js";
import { Messages } from "./Messages.js";
import { isVisible, Pane, type Side, useTimeline } from "./pane.js";
import { Avatar, Icon, IconButton } from "./parts.js";
import { RequestBar } from "./Requests.js";
import { Search } from "./Search.js";

/** From this width on, a panel stands beside the conversation instead of covering it. */
const BESIDE = "(min-width: 70rem)";

/** Conversations with more participants do not tell who has read what. */
const LIVE_RECEIPTS = 100;

export function RoomView({ room }: { room: Room }): VNode {
  const pane = useMemo(() => new Pane(room, room.timeline, signal<Side>(undefined)), [room]);
  const side = pane.side.value;
  useEffect(() => pane.scheduled.watch(), [pane]);
  useLayoutEffect(() => void findMentions(pane), [pane]);
  useTarget(pane);
  return (
    <>
      <section class={`pane ${side ? "covered" : ""}`} aria-labelledby="title">
        <Header pane={pane} />
        <Warnings room={room} />
        {room.isEncrypted && <WaitingNotes pane={pane} />}
        <BotNotes room={room} />
        <JoinBanner room={room} />
        <Pinned pane={pane} />
        {(room.info.value?.participants ?? 0) > LIVE_RECEIPTS && <AskingReceipts pane={pane} />}
        <UnreadThreads pane={pane} />
        <Messages pane={pane} />
        <SendingNotes pane={pane} />
        <RequestBar room={room} />
        <Composer pane={pane} />
      </section>
      {side === "details" && (
        <Panel pane={pane} title={t.controls.details}>
          <Details room={room} />
        </Panel>
      )}
      {side === "pins" && (
        <Panel pane={pane} title={t.controls.pinnedMessages}>
          <Pins pane={pane} />
        </Panel>
      )}
      {side === "scheduled" && (
        <Panel pane={pane} title={t.controls.scheduledMessages}>
          <ScheduledList pane={pane} />
        </Panel>
      )}
      {side === "search" && (
        <Panel pane={pane} title={t.search.title}>
          <Search search={MessageSearch.of(room.chat, room.id)} />
        </Panel>
      )}
      {side === "threads" && (
        <Panel pane={pane} title={t.controls.threads}>
          <ThreadList pane={pane} />
        </Panel>
      )}
      {typeof side === "bigint" && (
        <Panel key={String(side)} pane={pane} title={t.controls.thread}>
          <Thread of={pane} seq={side} />
        </Panel>
      )}
    </>
  );
}

/** Goes to the message that a link has asked for. */
function useTarget(pane: Pane): void {
  const wanted = target.value;
  useLayoutEffect(() => {
    if (wanted?.conversation !== pane.room.id) return;
    target.value = undefined;
    if (!matchMedia(BESIDE).matches) pane.side.value = undefined;
    pane.show(wanted);
  }, [pane, wanted]);
}

/** Notes the unread mentions in threads, before reading the main list ends them. */
async function findMentions({ room, arrival }: Pane): Promise<void> {
  const seqs = room.listed.peek()?.mentions.filter((seq) => seq > arrival.peek().read) ?? [];
  if (!seqs.length) return;
  try {
    const { events } = await room.client.history({ conversation: room.id, seqs, withDeleted: false });
    arrival.value = { ...arrival.peek(), mentions: events.filter(isThreadOnly) };
  } catch (error) {
    room.chat.reportUnlessPassing(error);
  }
}

function Header({ pane: { room, side } }: { pane: Pane }): VNode {
  const { people } = room.chat;
  const isBot = people.isBot(room.partner ?? "");
  const presence = room.partner && !isBot ? people.presence(room.partner) : undefined;
  const typing = typingLine(room.typing.value, people.label);
  const all = room.participants.value.map(({ user }) => people.presence(user)?.state);
  const online = all.includes(undefined) ? 0 : all.filter((state) => state === PresenceState.ONLINE).length;
  const count = room.info.value?.participants;
  const size = count && (online ? t.controls.participantsOnline(count, online) : t.controls.participants(count));
  const toggle = (panel: Side) => (): void => {
    side.value = side.value === panel ? undefined : panel;
  };
  return (
    <header class="bar">
      <IconButton icon="back" label={t.controls.allConversations} onClick={() => room.chat.open(undefined)} />
      <Avatar id={room.partner ?? room.id} name={room.title} state={stateName(presence)} />
      <div class="lines">
        <div class="locked">
          <h2 id="title">
            <bdi>{room.title}</bdi>
          </h2>
          <BotBadge chat={room.chat} user={room.partner} />
          <Lock room={room} />
        </div>
        <small class={typing ? "accent" : "quiet"}>{typing || (room.partner ? presenceLine(presence) : size)}</small>
      </div>
      {!isBot && <CallButtons room={room} />}
      <IconButton icon="search" label={t.search.inConversation} onClick={toggle("search")} />
      <IconButton icon="thread" label={t.controls.threads} onClick={toggle("threads")} />
      <IconButton icon="info" label={t.controls.details} onClick={toggle("details")} />
    </header>
  );
}

/** Asks ever more rarely, until the user's last message is read. */
function AskingReceipts({ pane: { room, timeline } }: { pane: Pane }): null {
  useTimeline(timeline);
  const own = timeline.events.findLast((event) => isMessage(event) && event.sender === room.chat.user);
  const seq = isVisible.value && own && own.seq > room.marks.value.read ? own.seq : 0n;
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const askIn = (ms: number): void => {
      timer = setTimeout(() => {
        room.askReceipts(seq).catch((error) => room.chat.reportUnlessPassing(error));
        askIn(Math.min(ms * 1.5, 30_000));
      }, ms);
    };
    if (seq) askIn(2_000);
    return () => clearTimeout(timer);
  }, [room, seq]);
  return null;
}

function Pinned({ pane }: { pane: Pane }): VNode | null {
  const { room, timeline, side } = pane;
  useTimeline(timeline);
  const pinned = room.shown.value?.pinned ?? [];
  const seq = pinned.at(-1);
  if (!seq) return null;
  const event = timeline.find(seq);
  return (
    <div class="strip">
      <button type="button" class="plain" onClick={() => showQuoted(pane, seq)}>
        <Icon name="pin" label={t.controls.pinnedPrefix} /> <bdi>{event && summary(event, room.chat.people.label)}</bdi>
      </button>
      <button type="button" class="plain accent" onClick={() => (side.value = "pins")}>
        {t.controls.pins(pinned.length)}
      </button>
    </div>
  );
}

function Pins({ pane }: { pane: Pane }): VNode {
  const { room, timeline, side } = pane;
  useTimeline(timeline);
  const jump = (seq: bigint): void => {
    side.value = undefined;
    requestAnimationFrame(() => showQuoted(pane, seq));
  };
  return (
    <div class="stack">
      {room.shown.value?.pinned.toReversed().map((seq) => (
        <Quote key={String(seq)} room={room} event={timeline.find(seq)} onClick={() => jump(seq)} />
      ))}
    </div>
  );
}

function Panel({ pane: { side }, title, children }: { pane: Pane; title: string; children: ComponentChildren }): VNode {
  const ref = useRef<HTMLElement>(null);
  const opener = useMemo(() => document.activeElement as HTMLElement | null, []);
  const close = (): void => {
    side.value = undefined;
    requestAnimationFrame(() =>
      (opener?.isConnected ? opener : document.querySelector<HTMLElement>(".messages"))?.focus(),
    );
  };
  useLayoutEffect(() => {
    if (!ref.current?.contains(document.activeElement)) ref.current?.focus();
  }, []);
  const onKey = (event: KeyboardEvent): void => {
    if (
      event.key === "Escape" &&
      !event.isComposing &&
      !event.defaultPrevented &&
      !document.querySelector("dialog:modal")
    )
      close();
  };
  return (
    <section ref={ref} class="pane panel" aria-label={title} tabIndex={-1} onKeyDown={onKey}>
      <header class="bar">
        <h2 class="lines">{title}</h2>
        <IconButton icon="close" label={t.core.close} onClick={close} />
      </header>
      {children}
    </section>
  );
}

function Thread({ of, seq }: { of: Pane; seq: bigint }): VNode {
  const { room, side } = of;
  const pane = useMemo(
    () => new Pane(room, new Timeline(room.client, room.id, { thread: seq, hides: hasVanished }), side, seq, of),
    [room, side, seq, of],
  );
  useLayoutEffect(() => () => pane.timeline.close(), [pane]);
  useTimeline(pane.timeline);
  const wanted = of.wantedReply.value;
  useLayoutEffect(() => {
    if (!wanted) return;
    of.wantedReply.value = 0n;
    pane.show({ seq: wanted });
  }, [pane, of, wanted]);
  return (
    <>
      <Messages pane={pane} />
      <SendingNotes pane={pane} />
      <Composer pane={pane} />
    </>
  );
}
