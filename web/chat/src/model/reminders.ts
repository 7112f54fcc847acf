// Tells the user of the reminder of a calendar event that they have accepted: on the page, and as a notification.

import { Attendance, Cards, cardOf, type Event, PushLevel } from "@stentor/client";
import { isolated } from "../text/words.js";
import { t } from "../texts/index.js";
import { sound } from "./account.js";
import { isAttended } from "./attention.js";
import type { Chat } from "./chat.js";
import { presentReminder } from "./notice.js";
import { notifies, showsPreview } from "./preferences.js";
import { canChime, chime } from "./sound.js";
import { isNotifying, startWorker } from "./worker.js";

/** A page that catches up does not tell of older reminders. */
const MAX_AGE_MS = 15 * 60_000;

export async function remind(chat: Chat, { card, aboutSeq: seq, timeMs }: Event, conversation: string): Promise<void> {
  if (!card?.reminder || Date.now() - Number(timeMs) > MAX_AGE_MS) return;
  const { client, user } = chat;
  const { cards } = await client.call(Cards.method.get, { conversation, seqs: [seq] });
  if (cards[0]?.own !== Attendance.ACCEPTED) return;
  const [{ events }, item, settings] = await Promise.all([
    client.history({ conversation, afterSeq: seq - 1n, limit: 1 }),
    chat.stores.inbox.load(conversation),
    chat.pushes.load(),
  ]);
  const [event, room, view] = [events[0], chat.room(conversation), item?.conversation.view];
  const title = event && cardOf(event)?.title;
  if (!title || chat.isSignedOut.value) return;
  const label = t.pushed.kinds.reminder ?? "";
  chat.problem.value = `${label} · ${isolated(title)}`;
  const level = view?.pushLevel ?? PushLevel.UNSPECIFIED;
  const occasion = { level, isMuted: !!view?.muted, isDirect: !!room.partner, isMention: true };
  if (!notifies(settings, chat.pushes.device, occasion, new Date())) return;
  const isAudible = sound.value === "on" && canChime();
  if (isAudible) chime(true);
  if (!isNotifying() || isAttended.value) return;
  // The system may keep a notification for longer than a vanishing message lives.
  const hasText = !event.vanishesMs && !event.vanishAfterReadMs && showsPreview(settings, chat.pushes.device);
  const words = { title: room.title, body: hasText ? `${label} · ${title}` : label };
  const subject = { user, conversation, seq: Number(seq), timeMs: Number(timeMs) };
  await presentReminder(await startWorker(), { ...subject, ...words, isSilent: isAudible || sound.value !== "on" });
}
