// Reports a message to the app's moderators, and optionally blocks its author.

import "../../styles/report.css";
import { type Event, ReportCategory } from "@stentor/client";
import type { VNode } from "preact";
import type { Room } from "../../model/room.js";
import { summary } from "../../text/words.js";
import { t } from "../../texts/index.js";
import { Check, Dialog, type Fields, Form } from "../parts.js";
import { tell } from "./common.js";

/** In UTF-16 units, of which none takes more than 3 of the server's 1,024 bytes. */
const COMMENT_LENGTH = 340;

interface Props {
  room: Pick<Room, "chat" | "client" | "id" | "isEncrypted">;
  event: Event;
  onClose: () => void;
}

export function Report({ room, event, onClose }: Props): VNode {
  const [{ people, social }, words] = [room.chat, t.reports];
  const send = async (field: Fields): Promise<void> => {
    const category = ReportCategory[field("category") as keyof typeof words.categories];
    await room.client.report({ conversation: room.id, seq: event.seq, category, comment: field("comment") });
    if (field("block")) await social.block(event.sender, false);
    onClose();
    tell(words.sent);
  };
  return (
    <Dialog title={words.title} onClose={onClose}>
      <Form action={words.send} onSubmit={send}>
        <blockquote class="reported">
          <strong dir="auto">{people.label(event.sender)}</strong>
          <span dir="auto">{summary(event, people.name)}</span>
        </blockquote>
        <fieldset class="report-categories">
          <legend>{words.question}</legend>
          {Object.entries(words.categories).map(([name, label]) => (
            <label key={name} class="check">
              <input type="radio" name="category" value={name} required /> {label}
            </label>
          ))}
        </fieldset>
        <label>
          {words.comment}
          <textarea name="comment" rows={2} maxLength={COMMENT_LENGTH} dir="auto" />
        </label>
        {!event.system && !social.blocked.value.includes(event.sender) && (
          <Check label={words.block(people.label(event.sender))} name="block" />
        )}
        <small class="quiet">{event.epoch && room.isEncrypted ? t.encryption.reportPrivacy : words.privacy}</small>
      </Form>
    </Dialog>
  );
}
