// The list of conversations.

import { type Signal, useSignal } from "@preact/signals";
import { type InboxFilter, type InboxSnapshot, isPostsChannel } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import type { Chat } from "../model/chat.js";
import { draftDirection } from "../model/compose.js";
import { leaveInput } from "../model/focus.js";
import { useStore } from "../model/mirror.js";
import type { Room } from "../model/room.js";
import { isStickerShelf } from "../model/stickers.js";
import { brief } from "../text/time.js";
import { sentence, stateLabel, stateName, summary, typingLine } from "../text/words.js";
import { t } from "../texts/index.js";
import { BotBadge } from "./bots/Badge.js";
import { ContactsButton } from "./Contacts.js";
import { callPreview, MissedBadge } from "./calls/InRoom.js";
import { More } from "./controls/More.js";
import { NewDialog } from "./dialogs.js";
import { ApprovalOffer, Lock, ResendOffer } from "./encryption/InRoom.js";
import { RecoveryOffer } from "./encryption/RecoveryOffer.js";
import { Outline } from "./Outline.js";
import { Avatar, Icon, IconButton, moveFocus } from "./parts.js";
import { Requests } from "./Requests.js";
import { isSearching, openSearch, SidebarSearch } from "./Search.js";
import { Settings } from "./Settings.js";
import { PostsRow } from "./spaces/Posts.js";
import { isInChosenSpace, SpaceBar } from "./spaces/Spaces.js";

/** Rows that are added when the list is scrolled near its end. */
const ROWS = 20;
const FILTERS = ["all", "unread", "archived"] as const;

export function Sidebar({ chat }: { chat: Chat }): VNode {
  const dialog = useSignal<"new" | "settings" | "">("");
  const name = chat.people.name(chat.user);
  const close = (): void => {
    dialog.value = "";
  };
  return (
    <nav class="sidebar" aria-label={t.list.conversations}>
      <h1 class="unseen">Stentor</h1>
      <div class="bar">
        <button type="button" class="plain me" onClick={() => (dialog.value = "settings")}>
          <Avatar id={chat.user} name={name} />
          <span class="lines">
            <strong dir="auto">{name}</strong>
            <small class="quiet">{t.list.settings}</small>
          </span>
        </button>
        <More chat={chat} />
        <ContactsButton chat={chat} />
        <IconButton icon="plus" label={t.list.newConversation} onClick={() => (dialog.value = "new")} />
      </div>
      {isSearching.value ? (
        <SidebarSearch chat={chat} />
      ) : (
        <>
          <ApprovalOffer chat={chat} />
          <ResendOffer chat={chat} />
          <RecoveryOffer chat={chat} />
          <PostsRow chat={chat} />
          <SpaceBar chat={chat} />
          <Rooms chat={chat} />
        </>
      )}
      {dialog.value === "new" && <NewDialog chat={chat} onClose={close} />}
      {dialog.value === "settings" && <Settings chat={chat} onClose={close} />}
    </nav>
  );
}

/** The rooms of the search, or else of the filter and the chosen space. */
function roomsOf(chat: Chat, { items }: InboxSnapshot, isSearch: boolean): Room[] {
  const rooms = items
    .filter(({ conversation }) => !isPostsChannel(conversation) && !isStickerShelf(conversation))
    .map(({ id }) => chat.room(id));
  return isSearch ? rooms : rooms.filter(isInChosenSpace(chat));
}

function Rooms({ chat }: { chat: Chat }): VNode {
  const [search, filter] = [useSignal(""), useSignal<InboxFilter>("all")];
  const rows = useSignal(Math.max(ROWS, Math.ceil(screen.height / 50)));
  const [words, list] = [search.value.trim(), chat.stores.inbox.list(filter.value)];
  const shown = useStore(words ? chat.stores.search(words) : list);
  const missed = !words && filter.value === "unread" ? chat.calls.missed.uncounted.value : [];
  const rooms = roomsOf(chat, { ...shown, items: [...missed, ...shown.items] }, !!words);
  const isShort = !words && shown.hasMore && !shown.error && rooms.length < rows.value + ROWS;
  useEffect(() => void (isShort && shown && list.more()), [isShort, shown, list]);
  const onScroll = ({ scrollTop, clientHeight, scrollHeight }: Element): void => {
    if (scrollTop + 2 * clientHeight > scrollHeight && rows.value < rooms.length) rows.value += ROWS;
  };
  return (
    <>
      <div class="find">
        <Search chat={chat} search={search} />
        <IconButton icon="search" label={t.search.messages} onClick={() => openSearch(chat, words)} />
      </div>
      <div class="chips">
        {FILTERS.map((name) => (
          <button key={name} type="button" aria-pressed={filter.value === name} onClick={() => (filter.value = name)}>
            {t.list.filters[name]}
          </button>
        ))}
      </div>
      <Requests chat={chat} />
      {shown.isPartial && (
        <p role="status" class="note">
          {t.list.partial}
        </p>
      )}
      {words && (
        <button type="button" class="plain offer" onClick={() => openSearch(chat, words)}>
          <Icon name="search" />
          <span>{t.search.offer(words)}</span>
        </button>
      )}
      <ul
        class="rooms"
        onScroll={(event) => onScroll(event.currentTarget)}
        onKeyDown={(event) => moveFocus(event, "button")}
      >
        {rooms.slice(0, rows.value).map((room, at) => (
          <Row key={room.id} room={room} isFirst={at === 0} isOpen={room === chat.current.value} />
        ))}
        {!chat.isListed.value && !words && filter.value === "all" && <Outline chat={chat} />}
        {rooms.length <= rows.value && (
          <End chat={chat} shown={shown} isEmpty={!rooms.length && !shown.isPartial} isSearch={!!words} />
        )}
      </ul>
    </>
  );
}

function Search({ chat, search }: { chat: Chat; search: Signal<string> }): VNode {
  const onKey = (event: KeyboardEvent): void => {
    if (event.isComposing) return;
    if (event.key === "ArrowDown" && !event.altKey) document.querySelector<HTMLElement>(".rooms button")?.focus();
    if (event.key !== "Enter") return;
    // The list may not have been drawn since the last key.
    const found = chat.stores.search(search.value.trim());
    const stop = found.subscribe(() => {});
    const shown = found.getSnapshot();
    const [first] = roomsOf(chat, shown, true);
    stop();
    if (!first && !shown.hasMore && search.value.trim()) openSearch(chat, search.value.trim());
    if (!first) return;
    event.preventDefault();
    search.value = "";
    leaveInput();
    chat.open(first.id);
    document.querySelector<HTMLElement>(".entry textarea")?.focus();
  };
  return (
    <input
      id="search"
      type="search"
      dir="auto"
      aria-label={t.list.find}
      placeholder={t.list.find}
      value={search.value}
      onInput={(event) => (search.value = event.currentTarget.value)}
      onKeyDown={onKey}
    />
  );
}

interface EndProps {
  chat: Chat;
  shown: InboxSnapshot;
  isEmpty: boolean;
  isSearch: boolean;
}

function End({ chat, shown: { isLoaded, hasMore, error }, isEmpty, isSearch }: EndProps): VNode | null {
  if (isLoaded && !hasMore) return isEmpty ? <li class="note">{t.list.noConversations}</li> : null;
  const { state } = chat.status.value;
  if (state === "closed") return null;
  if (error && state === "online") return <li class="note problem">{t.list.listFailed(sentence(error))}</li>;
  return <li class="note">{isSearch ? t.list.searching : t.core.loading}</li>;
}

function Row({ room, isFirst, isOpen }: { room: Room; isFirst: boolean; isOpen: boolean }): VNode {
  const { chat, unread } = room;
  const presence = room.partner ? chat.people.presence(room.partner) : undefined;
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
        <Avatar id={room.partner ?? room.id} name={room.title} state={stateName(presence)} />
        <span class="lines">
          <span class="line">
            <strong>
              <bdi>{room.title}</bdi>
            </strong>
            <span class="unseen">{stateLabel(presence)}</span>
            <BotBadge chat={chat} user={room.partner} />
            <Lock room={room} />
            {!!room.view.value?.favourite && <Icon name="star" label={t.list.favourite} />}
            {room.isMuted && <Icon name="muted" label={t.list.muted} />}
            <small class="quiet">{brief(room.timeMs.value)}</small>
          </span>
          <span class="line">
            <Preview room={room} isOpen={isOpen} />
            <MissedBadge room={room} />
            {unread.hasMention.value && (
              <span class="badge" role="img" aria-label={t.list.mentionsYou}>
                @
              </span>
            )}
            {(count > 0 || room.view.value?.unread) && (
              <span class={`badge ${room.isMuted ? "muted" : ""}`}>
                {count ? t.list.badge(count) : ""}
                <span class="unseen"> {t.list.unread}</span>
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
  const [typing, last] = [typingLine(room.typing.value, people.label), room.last.value];
  if (room.outcomes.refused.length) return <span class="problem">{t.list.unsent}</span>;
  if (room.scheduled.failed) return <span class="problem">{t.controls.scheduledFailed(room.scheduled.failed)}</span>;
  if (typing) return <span class="accent">{typing}</span>;
  const draft = !isOpen && room.draft.text.value;
  const call = !draft && callPreview(room);
  if (call) return call;
  const who = last?.sender === user ? t.core.you : last && !room.partner && people.label(last.sender);
  return (
    <span class="quiet">
      {draft ? (
        <span class="accent">{t.list.draft}</span>
      ) : (
        who && (
          <span>
            <bdi>{who}</bdi>:{" "}
          </span>
        )
      )}
      <bdi dir={draft ? draftDirection(room, draft) : undefined}>{draft || (last && summary(last, people.label))}</bdi>
    </span>
  );
}
