// The panel of the user's scheduled messages.

import type { ScheduledMessage } from "@stentor/client";
import type { VNode } from "preact";
import { preview } from "../../model/scheduled.js";
import { moment } from "../../text/time.js";
import { t } from "../../texts/index.js";
import { Body } from "../Body.js";
import type { Pane } from "../pane.js";

export function ScheduledList({ pane: { room, scheduled } }: { pane: Pane }): VNode {
  const { chat } = room;
  const failed = (error: unknown): void => {
    if (Object(error).reason === "UNKNOWN_EVENT") chat.problem.value = t.controls.noLongerScheduled;
    else chat.report(error);
  };
  const why = ({ refusal }: ScheduledMessage): string =>
    t.controls.failures[refusal] ?? t.controls.otherFailure(refusal);
  return (
    <div class="stack">
      {!scheduled.all.value.length && <p class="note">{t.controls.noScheduled}</p>}
      {scheduled.all.value.map((message) => (
        <article key={String(message.id)} class="scheduled">
          <small class="quiet">
            {[message.atMs && moment(message.atMs), message.replyTo && t.controls.isReply].filter(Boolean).join(" · ")}
          </small>
          <Body room={room} event={preview(message, chat.user)} />
          {message.files.length > 0 && <small class="quiet">{t.core.files(message.files.length)}</small>}
          {message.refusal && <p class="problem">{t.controls.notSent(why(message))}</p>}
          <div class="chips">
            <button type="button" onClick={() => scheduled.sendNow(message).catch(failed)}>
              {t.controls.sendNow}
            </button>
            <button type="button" class="danger" onClick={() => scheduled.cancel(message).catch(failed)}>
              {message.refusal ? t.controls.discard : t.controls.cancelSending}
            </button>
          </div>
        </article>
      ))}
    </div>
  );
}
