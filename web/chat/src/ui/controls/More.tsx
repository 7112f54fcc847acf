// The list's menu of what belongs to no single conversation.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import type { Chat } from "../../model/chat.js";
import { t } from "../../texts/index.js";
import { Dialog, moveFocus, PopupButton } from "../parts.js";
import { NewPost } from "../spaces/NewPost.js";
import { NewSpace } from "../spaces/Spaces.js";
import { Saved } from "./Saved.js";

const ITEMS = [
  { label: t.controls.savedMessages, View: Saved },
  { label: t.spaces.newSpace, View: NewSpace },
  { label: t.spaces.posts.newPost, View: NewPost },
];

export function More({ chat }: { chat: Chat }): VNode {
  const [anchor, chosen] = [useSignal<Element | undefined>(undefined), useSignal(-1)];
  // A space is a group that cannot be encrypted.
  const items = ITEMS.filter(({ View }) => View !== NewSpace || !chat.encryption.isRequired.value);
  const View = items[chosen.value]?.View;
  const choose = (at: number): void => {
    [anchor.value, chosen.value] = [undefined, at];
  };
  return (
    <>
      <PopupButton icon="menu" label={t.controls.more} onOpen={(button) => (anchor.value = button)} />
      {anchor.value && (
        <Dialog title={t.controls.more} anchor={anchor.value} onClose={() => (anchor.value = undefined)}>
          <div role="toolbar" aria-orientation="vertical" onKeyDown={(key) => moveFocus(key, "button")}>
            {items.map(({ label }, at) => (
              <button key={label} type="button" class="plain" onClick={() => choose(at)}>
                {label}
              </button>
            ))}
          </div>
        </Dialog>
      )}
      {View && <View chat={chat} onClose={() => (chosen.value = -1)} />}
    </>
  );
}
