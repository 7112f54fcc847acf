// Slash commands: which ones to suggest, and which bot a typed one is for.

import type { BotCommand, ConversationBot } from "@stentor/client";

type Commands = Pick<ConversationBot, "user"> & { commands: Pick<BotCommand, "name" | "description" | "private">[] };

export interface Offer {
  bot: string;
  /** What is typed for it, with the slash. */
  text: string;
  description: string;
  isPrivate: boolean;
}

const COMMAND = /^\/(\w{1,32})(?:@(\S+))?(?:\s|$)/;

/** `/me` belongs to the chat. */
export function isCommand(typed: string): boolean {
  return COMMAND.test(typed) && !typed.startsWith("/me ");
}

/** The commands that begin with what is typed; one that is typed in full comes first. */
export function offers(bots: Commands[], typed: string): Offer[] {
  if (!/^\/\S*$/.test(typed)) return [];
  const wanted = typed.toLowerCase();
  const isAddressed = bots.length > 1 || wanted.includes("@");
  const all = bots.flatMap(({ user, commands }) =>
    commands.map(({ name, description, private: isPrivate }) => {
      const text = isAddressed ? `/${name}@${user}` : `/${name}`;
      return { bot: user, text, description, isPrivate };
    }),
  );
  return all
    .filter(({ text }) => text.toLowerCase().startsWith(wanted))
    .sort((a, b) => Number(isTyped(b, typed)) - Number(isTyped(a, typed)));
}

/** Whether the command's name is complete, with or without its bot. */
export function isTyped({ text }: Offer, typed: string): boolean {
  return [text, text.split("@")[0]].some((form) => form?.toLowerCase() === typed.toLowerCase());
}

/** The bot that gets this text alone. A command that is private for any bot that it can mean never becomes a message. */
export function privateReceiver(bots: Commands[], typed: string): string | undefined {
  const [, name, addressed] = COMMAND.exec(typed.toLowerCase()) ?? [];
  return bots.find(
    ({ user, commands }) =>
      (!addressed || addressed === user.toLowerCase()) &&
      commands.some((command) => command.private && command.name === name),
  )?.user;
}
