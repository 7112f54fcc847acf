// The scrolling list of a timeline, with the user's sends behind it that are no events yet.

import { type Event, isMessage, isThreadOnly, Relation } from "@stentor/client";
import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { day, isSameDay } from "../text/time.js";
import { sentence } from "../text/words.js";
import { Menu } from "./Menu.js";
import { Happening, Message, Outgoing } from "./Message.js";
import { type Pane, useTimeline } from "./pane.js";
import { IconButton, moveFocus } from "./parts.js";

/** Messages of one sender within this time stand together. */
const TOGETHER_MS = 5 * 60 * 1_000;

export function Messages({ pane, newAfter }: { pane: Pane; newAfter?: bigint }): VNode {
  const { timeline, scroller } = pane;
  const box = useRef<HTMLElement>(null);
  useTimeline(timeline);
  scroller.before();
  useLayoutEffect(() => scroller.attach(box.current as HTMLElement), [scroller]);
  useLayoutEffect(() => scroller.after());
  const onKey = (event: KeyboardEvent): void => {
    moveFocus(event, "[data-seq]", -1);
    if (event.key === "End") {
      box.current?.focus();
      scroller.toEnd();
    }
    const row = event.target as Element;
    if (event.key !== "Enter" || !row.matches("article")) return;
    event.preventDefault();
    row.querySelector<HTMLElement>(".more")?.click();
  };
  return (
    <div class="history">
      <section
        ref={box}
        class="messages"
        // biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls must be reachable by keyboard
        tabIndex={0}
        aria-label={pane.thread ? "Replies" : "Messages"}
        onKeyDown={onKey}
      >
        <div>
          {(timeline.hasOlder || !timeline.isLoaded) && <p class="note">Loading…</p>}
          {rows(pane, newAfter)}
          {timeline.hasNewer && <p class="note">Loading…</p>}
          {outgoing(pane)}
        </div>
      </section>
      {timeline.error && (
        <p class="failed" role="alert">
          Messages could not be loaded. {sentence(timeline.error)}{" "}
          <button type="button" onClick={() => timeline.retry()}>
            Try again
          </button>
        </p>
      )}
      <ToEnd pane={pane} />
      <Menu pane={pane} />
    </div>
  );
}

function rows(pane: Pane, newAfter: bigint | undefined): VNode[] {
  const { timeline, thread, room } = pane;
  const root = thread && !timeline.hasOlder && timeline.isLoaded ? timeline.find(thread) : undefined;
  // How a direct conversation came to be tells nothing.
  const events = [...(root ? [root] : []), ...timeline.events].filter(
    (event) => !(room.partner && event.seq <= 2n && !isMessage(event)),
  );
  const isNew = (event: Event): boolean => newAfter !== undefined && event.seq > newAfter;
  const firstNew =
    timeline.hasOlder && events.every(isNew)
      ? undefined
      : events.find((event) => isNew(event) && isMessage(event) && event.sender !== room.chat.user);
  if (!events.length && timeline.isLoaded && !timeline.hasOlder)
    return [
      <p key="none" class="note">
        No messages yet.
      </p>,
    ];
  return events.flatMap((event, at) => {
    const [before, key] = [events[at - 1], String(event.seq)];
    const isNewDay = !event.hidden && (before ? !isSameDay(before.timeMs, event.timeMs) : !timeline.hasOlder);
    const marks = [
      ...(isNewDay
        ? [
            <h3 key={`day ${key}`} class="note day">
              {day(event.timeMs)}
            </h3>,
          ]
        : []),
      ...(event === firstNew
        ? [
            <h3 key="new" class="note new">
              New messages
            </h3>,
          ]
        : []),
    ];
    if (!isMessage(event)) return [...marks, <Happening key={key} room={room} event={event} />];
    const continues =
      !marks.length &&
      !!before &&
      isMessage(before) &&
      before.sender === event.sender &&
      event.timeMs - before.timeMs < TOGETHER_MS;
    const quoted = event.relation === Relation.REPLY && !thread ? timeline.find(event.aboutSeq) : undefined;
    return [...marks, <Message key={key} pane={pane} event={event} quoted={quoted} continues={continues} />];
  });
}

function outgoing({ room, timeline, thread }: Pane): VNode[] {
  const pending = room.chat.pending.value.filter((send) => send.conversation === room.id);
  // The event of a send may come before its answer.
  const arrived = new Set(
    timeline.events.filter((event) => event.sender === room.chat.user).map((event) => event.clientId),
  );
  return [...room.outcomes.all.value, ...pending.map((send) => ({ send, refusal: undefined }))]
    .filter(({ send }) => !arrived.has(send.clientId) && (!thread || send.replyTo === thread))
    .filter(({ send, refusal }) => thread || refusal || !isThreadOnly(send))
    .map(({ send, refusal }) => <Outgoing key={send.clientId} room={room} send={send} refusal={refusal} />);
}

function ToEnd({ pane: { scroller, room, thread } }: { pane: Pane }): VNode | null {
  if (scroller.atEnd.value) return null;
  const count = thread ? 0 : room.unread.count.value;
  return (
    <div class="to-end">
      {count > 0 && <span class="badge">{count}</span>}
      <IconButton icon="down" label="Go to the newest message" onClick={() => scroller.toEnd()} />
    </div>
  );
}
