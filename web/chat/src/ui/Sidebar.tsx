// The list of conversations.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import type { Chat } from "../model/chat.js";
import type { Room } from "../model/room.js";
import { brief } from "../text/time.js";
import { stateName, summary, typingLine } from "../text/words.js";
import { ContactsButton } from "./Contacts.js";
import { More } from "./controls/More.js";
import { NewDialog } from "./dialogs.js";
import { Avatar, Icon, IconButton, moveFocus } from "./parts.js";
import { Requests } from "./Requests.js";
import { Settings } from "./Settings.js";
import { PostsRow } from "./spaces/Posts.js";
import { isInChosenSpace, SpaceBar } from "./spaces/Spaces.js";

/** Rows that are added when the list is scrolled near its end. */
const ROWS = 20;
const FILTERS = {
  All: (room: Room): boolean => !room.view.value?.archived,
  Unread: (room: Room): boolean => room.unread.count.value > 0 || !!room.view.value?.unread,
  Archived: (room: Room): boolean => !!room.view.value?.archived,
};

const plain = (text: string): string => text.normalize("NFKD").replace(/\p{M}/gu, "").toLowerCase().trim();

export function Sidebar({ chat }: { chat: Chat }): VNode {
  const dialog = useSignal<"new" | "settings" | "">("");
  const name = chat.people.name(chat.user);
  const close = (): void => {
    dialog.value = "";
  };
  return (
    <nav class="sidebar" aria-label="Conversations">
      <h1 class="unseen">Stentor</h1>
      <div class="bar">
        <button type="button" class="plain me" onClick={() => (dialog.value = "settings")}>
          <Avatar id={chat.user} name={name} />
          <span class="lines">
            <strong dir="auto">{name}</strong>
            <small class="quiet">Settings</small>
          </span>
        </button>
        <More chat={chat} />
        <ContactsButton chat={chat} />
        <IconButton icon="plus" label="New conversation" onClick={() => (dialog.value = "new")} />
      </div>
      <PostsRow chat={chat} />
      <SpaceBar chat={chat} />
      <Rooms chat={chat} />
      {dialog.value === "new" && <NewDialog chat={chat} onClose={close} />}
      {dialog.value === "settings" && <Settings chat={chat} onClose={close} />}
    </nav>
  );
}

function Rooms({ chat }: { chat: Chat }): VNode {
  const [search, filter] = [useSignal(""), useSignal<keyof typeof FILTERS>("All")];
  const rows = useSignal(Math.max(ROWS, Math.ceil(screen.height / 50)));
  const matching = (): Room[] => {
    const words = plain(search.value);
    return (words ? chat.rooms.value : chat.rooms.value.filter(isInChosenSpace(chat))).filter(
      words ? (room) => plain(`${room.title} ${room.partner ?? ""}`).includes(words) : FILTERS[filter.value],
    );
  };
  const rooms = matching();
  const onKey = (event: KeyboardEvent): void => {
    const [first] = matching();
    if (event.isComposing || !first) return;
    if (event.key === "ArrowDown") document.querySelector<HTMLElement>(".rooms button")?.focus();
    if (event.key !== "Enter") return;
    event.preventDefault();
    search.value = "";
    chat.open(first.id);
    document.querySelector<HTMLElement>(".entry textarea")?.focus();
  };
  const onScroll = ({ scrollTop, clientHeight, scrollHeight }: Element): void => {
    if (scrollTop + 2 * clientHeight > scrollHeight && rows.value < rooms.length) rows.value += ROWS;
  };
  return (
    <>
      <input
        id="search"
        type="search"
        dir="auto"
        aria-label="Find a conversation"
        placeholder="Find a conversation"
        value={search.value}
        onInput={(event) => (search.value = event.currentTarget.value)}
        onKeyDown={onKey}
      />
      <div class="chips">
        {(Object.keys(FILTERS) as (keyof typeof FILTERS)[]).map((name) => (
          <button key={name} type="button" aria-pressed={filter.value === name} onClick={() => (filter.value = name)}>
            {name}
          </button>
        ))}
      </div>
      <Requests chat={chat} />
      <ul
        class="rooms"
        onScroll={(event) => onScroll(event.currentTarget)}
        onKeyDown={(event) => moveFocus(event, "button")}
      >
        {rooms.slice(0, rows.value).map((room, at) => (
          <Row key={room.id} room={room} isFirst={at === 0} isOpen={room === chat.current.value} />
        ))}
        {!rooms.length && <li class="note">{chat.isListed.value ? "No conversations here." : "Loading…"}</li>}
      </ul>
    </>
  );
}

function Row({ room, isFirst, isOpen }: { room: Room; isFirst: boolean; isOpen: boolean }): VNode {
  const { chat, unread } = room;
  useEffect(() => room.listed.subscribe(() => void room.preview()), [room]);
  const state = room.partner ? stateName(chat.people.presence(room.partner)) : "";
  const count = unread.count.value;
  return (
    <li>
      <button
        type="button"
        class="plain"
        aria-current={isOpen}
        tabIndex={isFirst || isOpen ? 0 : -1}
        onClick={() => chat.open(room.id)}
      >
        <Avatar id={room.partner ?? room.id} name={room.title} state={state} />
        <span class="lines">
          <span class="line">
            <strong>
              <bdi>{room.title}</bdi>
            </strong>
            <span class="unseen">{state}</span>
            {!!room.view.value?.favourite && <Icon name="star" label="Favourite" />}
            {room.isMuted && <Icon name="muted" label="Muted" />}
            <small class="quiet">{brief(room.timeMs.value)}</small>
          </span>
          <span class="line">
            <Preview room={room} isOpen={isOpen} />
            {unread.hasMention.value && (
              <span class="badge" role="img" aria-label="mentions you">
                @
              </span>
            )}
            {(count > 0 || room.view.value?.unread) && (
              <span class={`badge ${room.isMuted ? "muted" : ""}`}>
                {count > 999 ? "999+" : count || ""}
                <span class="unseen"> unread</span>
              </span>
            )}
          </span>
        </span>
      </button>
    </li>
  );
}

function Preview({ room, isOpen }: { room: Room; isOpen: boolean }): VNode {
  const { user, people } = room.chat;
  const [typing, last] = [typingLine(room.typing.value, people.name), room.last.value];
  if (room.outcomes.refused.length) return <span class="problem">A message was not sent</span>;
  if (typing) return <span class="accent">{typing}</span>;
  const draft = !isOpen && room.draft.text.value;
  const who = last?.sender === user ? "You" : last && !room.partner && people.label(last.sender);
  return (
    <span class="quiet">
      {draft ? (
        <span class="accent">Draft: </span>
      ) : (
        who && (
          <span>
            <bdi>{who}</bdi>:{" "}
          </span>
        )
      )}
      <bdi>{draft || (last && summary(last, people.name))}</bdi>
    </span>
  );
}
