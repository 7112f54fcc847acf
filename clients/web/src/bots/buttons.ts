// The buttons and reply keyboards in a message's fields (docs/features/bots.md, "Buttons"). Anybody can write such
// fields, so show them only on messages of bots. Must never return an address that a browser would run.

import type { Event } from "../gen/stentor/v1/event_pb.js";
import { isWebAddress, listOf, members, textOf } from "./json.js";

export { isWebAddress };

const MAX_BUTTONS = 100;
const MAX_KEYS = 300;

/** It has one of `data`, `url` and `app`. A key of a reply keyboard has `app` or none. */
export interface BotButton {
  text: string;
  /** For `Bots/PressButton`. */
  data?: string;
  url?: string;
  /** For `Bots/LaunchMiniApp`. */
  app?: string;
}

export interface ReplyKeyboard {
  /** Empty: the message removes the bot's keyboard. */
  rows: BotButton[][];
  /** Hide it after the first press. */
  once: boolean;
  placeholder: string;
  /** In a group, it is only for the users whom the message mentions or answers. */
  selective?: boolean;
}

type Action = (button: Record<string, unknown>) => Omit<BotButton, "text"> | undefined;

function rowsOf(rows: unknown, max: number, actionOf: Action): BotButton[][] {
  let left = max;
  const buttonOf = (button: unknown): BotButton[] => {
    const [text, action] = [textOf(Object(button).text), actionOf(Object(button))];
    return text.trim() && action && left-- > 0 ? [{ text, ...action }] : [];
  };
  return listOf(rows)
    .map((row) => listOf(row).flatMap(buttonOf))
    .filter((row) => row.length);
}

/** The rows of buttons under a message. Invalid buttons are left out. */
export function buttonsOf({ fields }: Pick<Event, "fields">): BotButton[][] {
  return rowsOf(members(fields["stentor.buttons"]).rows, MAX_BUTTONS, ({ data, url, app }) => {
    if (typeof data === "string") return { data };
    if (isWebAddress(url)) return { url };
    return isWebAddress(app) ? { app } : undefined;
  });
}

/** The reply keyboard that a message sets or removes; undefined if it does neither. */
export function keyboardOf({ fields }: Pick<Event, "fields">): ReplyKeyboard | undefined {
  const { rows, once, placeholder, remove, selective } = members(fields["stentor.keyboard"]);
  const audience = selective === true ? { selective } : {};
  if (remove === true) return { rows: [], once: false, placeholder: "", ...audience };
  const keys = rowsOf(rows, MAX_KEYS, ({ app }) => (app === undefined ? {} : isWebAddress(app) ? { app } : undefined));
  return keys.length ? { rows: keys, once: once === true, placeholder: textOf(placeholder), ...audience } : undefined;
}

/** The menu button of a bot's direct conversation, from the fields of its details and of the bot's profile. */
export function menuOf(
  details?: Record<string, string>,
  profile?: Record<string, string>,
): { text: string; app: string } | undefined {
  const { text, app } = members(details?.["stentor.menu"] ?? profile?.["stentor.menu"]);
  return textOf(text).trim() && isWebAddress(app) ? { text: textOf(text), app } : undefined;
}
