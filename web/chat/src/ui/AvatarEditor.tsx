// Changes the picture of the user, or of a group or channel.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import type { Chat } from "../model/chat.js";
import { scaled } from "../model/pictures.js";
import type { Room } from "../model/room.js";
import "../styles/people.css";
import { sentence } from "../text/words.js";
import { t } from "../texts/index.js";
import { Avatar, Problem } from "./parts.js";

/** Without `room`, the user's own picture. */
export function AvatarEditor({ chat, room }: { chat: Chat; room?: Room }): VNode {
  const { client, people, user } = chat;
  const [input, problem, isBusy] = [useRef<HTMLInputElement>(null), useSignal(""), useSignal(false)];
  const name = room?.title ?? people.name(user);
  const picture = room ? room.info.value?.details?.picture : people.picture(user, name);
  const store = async (file?: Blob): Promise<void> => {
    [problem.value, isBusy.value] = ["", true];
    try {
      const image = file ? await scaled(file) : new Uint8Array();
      await (room ? client.setConversationAvatar({ conversation: room.id, image }) : client.setAvatar({ image }));
      if (!room) people.refresh(user);
    } catch (error) {
      problem.value = sentence(error);
    }
    isBusy.value = false;
  };
  const onFile = (field: HTMLInputElement): void => {
    const file = field.files?.[0];
    field.value = "";
    if (file) void store(file);
  };
  return (
    <div class="avatar-editor" aria-busy={isBusy.value}>
      <Avatar id={room?.id ?? user} name={name} />
      <div class="chips">
        <input ref={input} type="file" accept="image/*" hidden onChange={(event) => onFile(event.currentTarget)} />
        <button type="button" onClick={() => input.current?.click()}>
          {picture ? t.people.changePicture : t.people.addPicture}
        </button>
        {picture && (
          <button type="button" onClick={() => store()}>
            {t.people.removePicture}
          </button>
        )}
        <Problem text={problem.value} />
      </div>
    </div>
  );
}
