// Steps that the tests of the Bot API share.

import { expect } from "@playwright/test";
import { type BotWorld, type Caller, until } from "../bot-world.js";
import { type Telegram, telegram } from "./bots.js";

/** A GIF of one pixel. */
export const PIXEL = Buffer.from("R0lGODlhAQABAIAAAAAAAP///yH5BAEAAAAALAAAAAABAAEAAAIBRAA7", "base64");

interface Pair {
  token: string;
  bot: Telegram;
  user: Caller;
  conversation: string;
  chat_id: number;
  /** Sends a message of the user, and returns its seq. */
  say(text: string, more?: object): Promise<number>;
}

/** The bot `NAME_bot` and the user `NAME`, whose first message the bot has confirmed. */
export async function pair(world: BotWorld, name: string, more: object = {}): Promise<Pair> {
  const [{ token }, user] = await Promise.all([world.bot(`${name}_bot`, more), world.user(name)]);
  const [bot, conversation] = [telegram(world.cluster.url(), token), `direct/${name}/${name}_bot`];
  await user("Conversations/Create", { kind: "CONVERSATION_KIND_DIRECT", participants: [`${name}_bot`] });
  const say = async (text: string, more = {}) =>
    Number((await user("Messages/Send", { conversation, text, ...more })).seq);
  await say("/start");
  const [{ message }] = await take(bot, 1);
  expect(message.entities).toEqual([{ type: "bot_command", offset: 0, length: 6 }]);
  return { token, bot, user, conversation, chat_id: message.chat.id, say };
}

/** Waits for this many updates, and confirms them. */
export async function take(bot: Telegram, count: number): ReturnType<Telegram> {
  await until(() => bot("getUpdates", { timeout: 1 })).toHaveLength(count);
  const updates = await bot("getUpdates");
  await bot("getUpdates", { offset: updates.at(-1).update_id + 1 });
  return updates;
}

export async function fails(call: Promise<unknown>, status: number, words: string): Promise<void> {
  expect(await call).toMatchObject({
    ok: false,
    status,
    error_code: status,
    description: expect.stringContaining(words),
  });
}

export function form(fields: Record<string, string | number | File>): FormData {
  const data = new FormData();
  for (const [name, value] of Object.entries(fields)) data.set(name, value instanceof File ? value : String(value));
  return data;
}
