// What the controls show above the whole page, and the handling of clicks on links to messages.

import type { VNode } from "preact";
import { useLayoutEffect } from "preact/hooks";
import type { Chat } from "../../model/chat.js";
import { followClick, publicTarget, showMessage, target } from "../../model/links.js";
import { t } from "../../texts/index.js";
import { MiniAppLayer } from "../bots/MiniApp.js";
import { LiveDialog, watched } from "../Live.js";
import { Dialog, Form } from "../parts.js";
import { chosenSpace } from "../spaces/Spaces.js";
import { notice } from "./common.js";
import { LostMessages } from "./Unsent.js";

export function Overlays({ chat }: { chat: Chat }): VNode {
  useLayoutEffect(() => {
    const listener = (click: MouseEvent): void => followClick(chat, click);
    addEventListener("click", listener);
    return () => {
      removeEventListener("click", listener);
      [target.value, publicTarget.value, chosenSpace.value, notice.value] = [undefined, undefined, "", ""];
      watched.value = "";
    };
  }, [chat]);
  const wanted = publicTarget.value;
  const close = (): void => {
    publicTarget.value = undefined;
  };
  const join = async (): Promise<void> => {
    if (!wanted) return;
    await chat.client.join({ conversation: wanted.conversation });
    close();
    await showMessage(chat, wanted);
  };
  return (
    <>
      <div class="notice" aria-live="polite">
        {notice.value && <p>{notice}</p>}
      </div>
      <LostMessages chat={chat} />
      <MiniAppLayer />
      {watched.value && <LiveDialog key={watched.value} chat={chat} conversation={watched.value} />}
      {wanted && (
        <Dialog title={t.controls.link.publicTitle} onClose={close}>
          <Form action={t.spaces.join} onSubmit={join}>
            <p>{t.controls.link.joinToRead}</p>
          </Form>
        </Dialog>
      )}
    </>
  );
}
