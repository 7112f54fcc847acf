// Sends what is not typed, with the composer's reply, thread and timer.

import type { Message } from "@stentor/client";
import { Attached, mediaOf } from "../../model/attachments.js";
import type { Prepared } from "../../model/prepare.js";
import type { Pane } from "../pane.js";

type Fields = Exclude<Message, string>;

/** The message with the composer's choices, which are used up. The draft stays. */
export function addressed(pane: Pane, fields: Fields = {}): Fields {
  const task = pane.task.value;
  const message = pane.prepare({ ...fields, replyTo: task?.kind === "reply" ? task.event.seq : undefined });
  if (task?.kind === "reply") pane.task.value = undefined;
  pane.sent();
  pane.scroller.toEnd();
  return message;
}

export function sendFile(pane: Pane, file: File, prepare: (file: File) => Prepared | Promise<Prepared>): void {
  const { room, thread = 0n } = pane;
  const items = [new Attached(room, file, prepare)];
  mediaOf(room.chat).post({ room, thread, message: addressed(pane), typed: "", items });
}
