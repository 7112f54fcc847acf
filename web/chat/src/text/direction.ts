// The direction of a text with mentions. Browsers take it from the first letter, but a name tells nothing about the sentence.

import { EntityKind } from "@stentor/client";
import type { Piece } from "./markup.js";

export type Direction = "ltr" | "rtl";

/** The letters of the blocks that Unicode reserves for right-to-left scripts. */
const RTL_LETTER = /(?=\p{L})[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufeff\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]/u;
const DIRECTION_MARKS = { ltr: "\u200e", rtl: "\u200f" };

/** Keeps a name that is written from right to left from turning the sentence around it. */
export const isolated = (words: string): string => `\u2068${words}\u2069`;

export const hasRtl = (text: string): boolean => RTL_LETTER.test(text);

const isMention = ({ entities }: Piece): boolean =>
  entities.some(({ kind }) => kind === EntityKind.MENTION || kind === EntityKind.MENTION_ALL);

/** By the first letter outside the mentions. Undefined where the browser's own choice is right. */
export function directionOf(pieces: Piece[]): Direction | undefined {
  if (!pieces.some(isMention) || !pieces.some(({ text }) => hasRtl(text))) return undefined;
  const letter = /\p{L}/u.exec(pieces.map((piece) => (isMention(piece) ? "" : piece.text)).join(""))?.[0];
  return letter === undefined ? undefined : hasRtl(letter) ? "rtl" : "ltr";
}

/** The pieces as one string that keeps its direction without markup, as in a notification. */
export function directed(pieces: Piece[]): string {
  const direction = directionOf(pieces);
  const texts = pieces.map((piece) => (direction && isMention(piece) ? isolated(piece.text) : piece.text));
  return (direction ? DIRECTION_MARKS[direction] : "") + texts.join("");
}
