// The first rows of the list while their last messages are still being decrypted.

import { isPostsChannel } from "@stentor/client";
import type { VNode } from "preact";
import type { Chat } from "../model/chat.js";
import { useStore } from "../model/mirror.js";
import { isStickerShelf } from "../model/stickers.js";
import { brief } from "../text/time.js";
import { t } from "../texts/index.js";
import { Avatar } from "./parts.js";

export function Outline({ chat }: { chat: Chat }): VNode[] {
  const items = useStore(chat.stores.outline);
  const listed = items.filter(({ conversation }) => !isPostsChannel(conversation) && !isStickerShelf(conversation));
  return listed.map(({ id, partner, conversation, activityMs }, at) => {
    const title = partner ? chat.people.label(partner) : conversation.details?.title || id;
    const isOpen = chat.current.value?.id === id;
    return (
      <li key={id}>
        <button type="button" class="plain" aria-current={isOpen} tabIndex={at ? -1 : 0} onClick={() => chat.open(id)}>
          <Avatar id={partner ?? id} name={title} />
          <span class="lines">
            <span class="line">
              <strong>
                <bdi>{title}</bdi>
              </strong>
              <small class="quiet">{brief(activityMs)}</small>
            </span>
            <span class="line">
              <span class="quiet">{t.core.loading}</span>
            </span>
          </span>
        </button>
      </li>
    );
  });
}
