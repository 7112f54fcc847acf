// Choosing some of the user's conversations.

import { type Signal, useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import type { Chat } from "../../model/chat.js";
import { folded } from "../../model/choice.js";
import type { Room } from "../../model/room.js";
import { t } from "../../texts/index.js";
import { Avatar } from "../parts.js";

const ROWS = 50;

export function RoomPicker({
  chat,
  rooms,
  chosen,
}: {
  chat: Chat;
  rooms: readonly Room[];
  chosen: Signal<Room[]>;
}): VNode {
  const search = useSignal("");
  useEffect(() => chat.loadAll(), [chat]);
  const words = folded(search.value);
  const matching = rooms.filter((room) => !words || folded(`${room.title} ${room.partner ?? ""}`).includes(words));
  const found = matching.slice(0, ROWS);
  const toggle = (room: Room): void => {
    chosen.value = chosen.value.includes(room) ? chosen.value.filter((one) => one !== room) : [...chosen.value, room];
  };
  return (
    <>
      <input
        type="text"
        dir="auto"
        aria-label={t.controls.searchConversations}
        placeholder={t.controls.searchConversations}
        onInput={({ currentTarget }) => (search.value = currentTarget.value)}
        onKeyDown={(key) => key.key === "Enter" && key.preventDefault()}
      />
      <div class="paged">
        {[...found, ...chosen.value.filter((room) => !found.includes(room))].map((room) => (
          <label key={room.id} class="check row">
            <input type="checkbox" checked={chosen.value.includes(room)} onChange={() => toggle(room)} />
            <Avatar id={room.partner ?? room.id} name={room.title} />
            <span class="lines">
              <bdi>{room.title}</bdi>
            </span>
          </label>
        ))}
        {!found.length && <p class="note">{t.controls.noConversation}</p>}
      </div>
    </>
  );
}
