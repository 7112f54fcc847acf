// The frame of the page: list, conversation, the connection's state, and keys that work everywhere.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect, useLayoutEffect } from "preact/hooks";
import type { Chat } from "../model/chat.js";
import { leaveInput } from "../model/focus.js";
import { summary } from "../text/words.js";
import { t } from "../texts/index.js";
import { BotAlert } from "./bots/Answers.js";
import { Connection } from "./Connection.js";
import { CallLayer } from "./calls/CallLayer.js";
import { Overlays } from "./controls/Overlays.js";
import { JoinDialog } from "./dialogs.js";
import { EncryptionDialogs } from "./encryption/Safety.js";
import { OpenCard } from "./Person.js";
import { IconButton, rescueFocus } from "./parts.js";
import { RoomView } from "./RoomView.js";
import { isSearching, openSearch } from "./Search.js";
import { Sidebar } from "./Sidebar.js";

export function App({ chat, invitation }: { chat: Chat; invitation: string | null }): VNode {
  const room = chat.current.value;
  const calling = chat.calls.isExpanded.value ? `calling ${chat.calls.hasChat.value ? "with-chat" : ""}` : "";
  const joining = useSignal(invitation);
  useLayoutEffect(() => {
    const listener = (event: KeyboardEvent): void => shortcut(chat, event);
    addEventListener("keydown", listener);
    return () => removeEventListener("keydown", listener);
  }, [chat]);
  return (
    <div class={`app ${room ? "in-room" : ""} ${calling}`} onClickCapture={rescueFocus}>
      <Connection chat={chat} />
      <CallLayer calls={chat.calls} />
      <Sidebar chat={chat} />
      <main>
        {room ? <RoomView key={room.id} room={room} /> : <p class="splash">{chat.isListed.value && t.list.choose}</p>}
      </main>
      <OpenCard chat={chat} />
      <EncryptionDialogs chat={chat} />
      <BotAlert chat={chat} />
      <Problem chat={chat} />
      <Overlays chat={chat} />
      <Announcer chat={chat} />
      {joining.value && <JoinDialog chat={chat} token={joining.value} onClose={() => (joining.value = null)} />}
    </div>
  );
}

function shortcut(chat: Chat, event: KeyboardEvent): void {
  if (document.querySelector("dialog:modal")) return;
  const step = event.altKey && { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (step) {
    const rooms = chat.rooms.value.filter((room) => !room.view.value?.archived);
    const next = rooms[rooms.findIndex((room) => room.id === chat.current.value?.id) + step];
    if (next) {
      leaveInput();
      chat.open(next.id);
    }
  } else if (event.key === "k" && (event.ctrlKey || event.metaKey)) {
    isSearching.value = false;
    // On a narrow screen the conversation covers the list.
    if (!document.querySelector<HTMLElement>(".sidebar")?.offsetWidth) chat.open(undefined);
    queueMicrotask(() => document.getElementById("search")?.focus());
  } else if (event.key.toLowerCase() === "f" && event.shiftKey && (event.ctrlKey || event.metaKey)) {
    openSearch(chat);
  } else {
    return;
  }
  event.preventDefault();
}

function Problem({ chat }: { chat: Chat }): VNode | null {
  if (!chat.problem.value) return null;
  return (
    <div class="toast">
      <span role="alert">{chat.problem}</span>
      <IconButton icon="close" label={t.list.dismiss} onClick={() => (chat.problem.value = "")} />
    </div>
  );
}

/** Reads new messages out. The list of messages is no live region, or history would be read while it loads. */
function Announcer({ chat }: { chat: Chat }): VNode {
  const lines = useSignal<{ key: string; words: string }[]>([]);
  useEffect(
    () =>
      chat.client.on("message", (event, conversation) => {
        if (conversation !== chat.current.value?.id || event.sender === chat.user) return;
        const { label: name } = chat.people;
        const line = { key: `${conversation} ${event.seq}`, words: `${name(event.sender)}: ${summary(event, name)}` };
        lines.value = [...lines.value.slice(-4), line];
        setTimeout(() => (lines.value = lines.value.filter((other) => other !== line)), 5_000);
      }),
    [chat, lines],
  );
  return (
    <div class="unseen" role="log" aria-label={t.list.newMessages}>
      {lines.value.map(({ key, words }) => (
        <p key={key}>{words}</p>
      ))}
    </div>
  );
}
