// The part of a found message that a search result shows.

import { segments, type TextRange } from "@stentor/client";

/** Characters that stay before the first match, so that it is within the first line. */
const LEAD = 24;
const CHARACTERS = 240;

export interface Stretch {
  text: string;
  isMatch: boolean;
}

/** The text from shortly before its first match, on one line. Ranges count UTF-8 bytes. Spoilers stay covered. */
export function excerpt(text: string, matches: readonly TextRange[], spoilers: readonly TextRange[] = []): Stretch[] {
  const all: Stretch[] = [];
  let wasCovered = false;
  for (const piece of segments(text, [...matches, ...spoilers])) {
    const isCovered = piece.entities.some((range) => spoilers.includes(range));
    const isMatch = !isCovered && piece.entities.length > 0;
    const words = isCovered ? (wasCovered ? "" : "▒▒▒") : piece.text.replace(/\s+/g, " ");
    const last = all.at(-1);
    if (last?.isMatch === isMatch) last.text += words;
    else all.push({ text: words, isMatch });
    wasCovered = isCovered;
  }
  const [first, second] = all;
  if (first && second && !first.isMatch) first.text = lastWords(first.text);
  let left = CHARACTERS;
  return all.flatMap(({ text, isMatch }) => {
    const kept = [...text].slice(0, left);
    left -= kept.length;
    return kept.length ? [{ text: kept.join(""), isMatch }] : [];
  });
}

function lastWords(text: string): string {
  const characters = [...text];
  if (characters.length <= LEAD) return text;
  const end = characters.slice(-LEAD).join("");
  return `…${end.replace(/^\S{0,12} (?=.)/, "")}`;
}
