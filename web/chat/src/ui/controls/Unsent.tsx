// What the user has written and can no longer send.

import type { Send } from "@stentor/client";
import type { VNode } from "preact";
import type { Chat } from "../../model/chat.js";
import { shownAs } from "../../model/outcomes.js";
import { t } from "../../texts/index.js";
import { Dialog } from "../parts.js";
import "../../styles/composer.css";

export function Unsent({ text, onDiscard }: { text: string; onDiscard: () => void }): VNode {
  return (
    <section class="unsent" aria-label={t.composer.unsent}>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a long text scrolls, also by keys */}
      <p dir="auto" tabIndex={0}>
        {text}
      </p>
      <button type="button" onClick={onDiscard}>
        {t.controls.discard}
      </button>
    </section>
  );
}

function textOf({ text, files, body }: Send): string {
  return text || (files.length ? t.core.files(files.length) : new TextDecoder().decode(body));
}

/** The refused messages of a conversation that the user is no longer in. Those that are not discarded show again after a reload. */
export function LostMessages({ chat }: { chat: Chat }): VNode | null {
  const room = chat.lost.value.find(({ outcomes }) => outcomes.refused.length);
  if (!room) return null;
  const close = (): void => {
    chat.lost.value = chat.lost.value.filter((other) => other !== room);
  };
  const discard = (send: Send): void => {
    room.discard(send);
    if (!room.outcomes.refused.length) close();
  };
  return (
    <Dialog key={room.id} title={t.composer.unsent} onClose={close}>
      <p>{t.composer.unsentIn(room.title)}</p>
      {room.outcomes.refused.map(({ send }) => (
        <Unsent key={send.clientId} text={textOf(shownAs(send))} onDiscard={() => discard(send)} />
      ))}
    </Dialog>
  );
}
