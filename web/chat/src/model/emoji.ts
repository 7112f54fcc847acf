// The emoji that the chat offers: their shortcodes, their search, skin tones and the user's recent ones.

import packed from "virtual:shortcodes";
import { read, write } from "../../../shared/storage.js";
import type { Emoji } from "../../emoji-data.js";
import { fold } from "../text/mentions.js";
import type { Shortcodes } from "../text/shortcodes.js";
import { accountKey } from "./account.js";

const MAX_RECENT = 16;

/** They are part of the page, so that a message never waits for them. */
export const shortcodes: Shortcodes = new Map(
  Array.from(packed.matchAll(/(\S+) (\S+)/g), ([, name = "", emoji = ""]) => [name, emoji]),
);

/** They are a module of their own, which is fetched when a picker first opens. */
export async function loadEmoji(): Promise<Emoji[]> {
  return (await import("virtual:emoji")).default;
}

/** Searches names and keywords of all languages. Exact names come first, then the starts of words. */
export function searchEmoji(all: Emoji[], query: string): Emoji[] {
  const wanted = fold(query).replace(/[:_]/g, " ").trim();
  const rank = ({ emoji, names, keywords }: Emoji): number => {
    const labels = Object.values(names).map(fold);
    if (emoji === query.trim() || labels.includes(wanted)) return 1;
    if (` ${keywords} `.includes(` ${wanted} `)) return 2;
    const words = ` ${labels.join(" ")} ${keywords}`;
    return wanted.split(" ").every((word) => words.includes(/^\w/.test(word) ? ` ${word}` : word)) ? 3 : 0;
  };
  const ranks = all.map(rank);
  return [1, 2, 3].flatMap((wantedRank) => all.filter((_, at) => ranks[at] === wantedRank));
}

/** The user's skin tone from 1 to 5; 0: none. */
export function skinTone(): number {
  return Number(read("localStorage", accountKey("skin tone"))) || 0;
}

export function setSkinTone(tone: number): void {
  write("localStorage", accountKey("skin tone"), tone ? String(tone) : undefined);
}

export function recentEmoji(): string[] {
  return read("localStorage", accountKey("recent emoji"))?.split(" ") ?? [];
}

export function noteEmoji(emoji: string): void {
  const recent = [emoji, ...recentEmoji().filter((other) => other !== emoji)];
  write("localStorage", accountKey("recent emoji"), recent.slice(0, MAX_RECENT).join(" "));
}
