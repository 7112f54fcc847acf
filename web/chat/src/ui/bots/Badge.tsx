// Marks a bot, and tells what it can read.

import "../../styles/bots.css";
import type { VNode } from "preact";
import type { Chat } from "../../model/chat.js";
import type { Room } from "../../model/room.js";
import { t } from "../../texts/index.js";

export function BotBadge({ chat, user }: { chat: Chat; user: string | undefined }): VNode | null {
  return user && chat.people.isBot(user) ? <span class="bot-badge">{t.bots.badge}</span> : null;
}

/** What a participant of a group or channel can read there; empty unless it is a bot. */
export function readingLine(room: Room | undefined, user: string): string {
  if (!room || room.partner) return "";
  if (room.isEncrypted) return room.chat.people.isBot(user) ? t.bots.readsNothing : "";
  const bot = room.bots.all.find((bot) => bot.user === user);
  return bot ? (bot.readsAll ? t.bots.readsAll : t.bots.readsSome) : "";
}
