// Tells a sender for whom their encrypted messages wait, and why.

import { useSignal } from "@preact/signals";
import { isMessage, WaitingCause, type WaitingUser, waitsFor } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import { isolated } from "../../text/words.js";
import { t } from "../../texts/index.js";
import { type Pane, useTimeline } from "../pane.js";
import { Icon, IconButton } from "../parts.js";

/** More would cover the messages. */
const SHOWN_NAMES = 3;

const words = t.encryption;

export function WaitingNotes({ pane: { room, timeline } }: { pane: Pane }): VNode {
  const [{ chat, waiting }, dismissed] = [room, useSignal<string[]>([])];
  useEffect(() => waiting.watch(), [waiting]);
  useTimeline(timeline);
  const own = waiting.users.value.length
    ? timeline.events.filter((it) => isMessage(it) && it.sender === chat.user)
    : [];
  const idOf = ({ cause, user }: WaitingUser): string => `${room.id} ${cause} ${user}`;
  const shown = waiting.users.value.filter((it) => !dismissed.value.includes(idOf(it)));
  const nameOf = ({ user }: WaitingUser): string => isolated(chat.people.label(user));
  const dismiss = (users: WaitingUser[]): VNode => (
    <IconButton
      icon="close"
      label={t.list.dismiss}
      onClick={() => (dismissed.value = [...dismissed.value, ...users.map(idOf)])}
    />
  );
  const note = (cause: WaitingCause, text: (names: string) => string): VNode | false => {
    const users = shown.filter((it) => it.cause === cause && own.some(({ seq }) => waitsFor(it, seq)));
    return (
      users.length > 0 && (
        <div class="key-warning">
          <Icon name="hourglass" />
          <span>{text(words.names(users.slice(0, SHOWN_NAMES).map(nameOf), users.length))}</span>
          {dismiss(users)}
        </div>
      )
    );
  };
  const asking = shown.find(({ cause }) => cause === WaitingCause.KEY_CHANGED);
  return (
    <div class="warnings" role="status" aria-label={words.waitingMessages}>
      {asking && (
        <div class="key-warning">
          <span>{words.asksResend(nameOf(asking))}</span>
          <button
            type="button"
            aria-haspopup="dialog"
            onClick={() => (chat.encryption.dialog.value = { user: asking.user, asksResend: true })}
          >
            {words.decide}
          </button>
          {dismiss([asking])}
        </div>
      )}
      {note(WaitingCause.NO_DEVICE, words.waitsForDevice)}
      {note(WaitingCause.RESEND, words.waitsForResend)}
    </div>
  );
}
