// Block quotes and lists: the marks that begin their lines, and their layout. A quote is an entity. The protocol has no entity
// for lists, so an item is a line that begins with `• ` or `1. `, which every client can show.

import { EntityKind, segments, toByteOffsets, toStringOffsets } from "@stentor/client";
import type { Entity, Marked, Piece } from "./markup.js";
import { type Edit, masked, rewrite, type Spanned } from "./rewrite.js";

export interface Item {
  /** Undefined for a bullet. */
  number: number | undefined;
  depth: number;
  pieces: Piece[];
}

export type Block =
  { kind: "text"; pieces: Piece[] } | { kind: "list"; items: Item[] } | { kind: "quote"; blocks: Block[] };

const MAX_DEPTH = 3;
const TYPED_QUOTE = /^> .+(?:\n(?:> ?\n)*> .+)*/gm;
/** A list has at least two items, so that a lone dash or a line of a diff stays what it is. */
const TYPED_LIST = /^ {0,8}(?:[-*•]|[1-9]\d?\.) \S.*(?:\n {0,8}(?:[-*•]|[1-9]\d?\.) \S.*)+/gm;
const LIST = /(?<![^\n]) {0,8}(?:•|[1-9]\d?\.) \S[^\n]*(?:\n {0,8}(?:•|[1-9]\d?\.) \S[^\n]*)+/g;
const ITEM = /( *)(?:•|(\d+)\.) ([^\n]*)/dg;

const isQuote = ({ kind }: Entity): boolean => kind === EntityKind.QUOTE;
const isCode = ({ kind }: Entity): boolean => kind === EntityKind.CODE;
const endOf = ({ start, length }: Entity): number => start + length;

/** Turns up to `maxQuotes` runs of lines that begin with `> ` into entities. */
export function withQuotes(typed: Spanned, maxQuotes: number): Spanned {
  const runs = [...masked(typed, isCode).matchAll(TYPED_QUOTE)].slice(0, maxQuotes);
  const quotes = runs.map((run) => ({ kind: EntityKind.QUOTE, start: run.index, length: run[0].length, value: "" }));
  const edits = runs.flatMap((run) =>
    [...run[0].matchAll(/^> ?/gm)].map((mark) => ({ start: run.index + mark.index, length: mark[0].length, text: "" })),
  );
  return rewrite({ text: typed.text, entities: [...quotes, ...typed.entities] }, edits);
}

/** The reverse of `withQuotes`. */
export function withQuoteMarks(message: Spanned): Spanned {
  const edits: Edit[] = [];
  const quotes = message.entities.filter(isQuote);
  for (const { index, 0: line } of masked(message, isCode).matchAll(/^.*/gm)) {
    if (quotes.some((quote) => quote.start <= index && index < endOf(quote)))
      edits.push({ start: index, length: 0, text: line ? "> " : ">" });
  }
  return rewrite({ text: message.text, entities: message.entities.filter((entity) => !isQuote(entity)) }, edits);
}

/** Turns the `-` and `*` of list items into bullets. */
export function withBullets(typed: Spanned): Spanned {
  const edits = [...masked(typed, isCode).matchAll(TYPED_LIST)].flatMap((run) =>
    [...run[0].matchAll(/^ *[-*]/gm)].map((mark) => ({
      start: run.index + mark.index + mark[0].length - 1,
      length: 1,
      text: "•",
    })),
  );
  return rewrite(typed, edits);
}

/** The layout of a message. A quote that is only a part of a line stays an entity of its pieces. */
export function blocksOf({ text, entities }: Marked): Block[] {
  const message = { text, entities: toStringOffsets(text, entities) };
  const isLineEdge = (at: number): boolean => [text[at - 1] ?? "\n", text[at] ?? "\n"].includes("\n");
  const blocks: Block[] = [];
  let taken = 0;
  for (const quote of message.entities.filter(isQuote).sort((a, b) => a.start - b.start)) {
    if (!quote.length || quote.start < taken || !isLineEdge(quote.start) || !isLineEdge(endOf(quote))) continue;
    const inner = slice({ text, entities: message.entities.filter((it) => it !== quote) }, quote.start, endOf(quote));
    blocks.push(...listsAndTexts(between(message, taken, quote.start)), {
      kind: "quote",
      blocks: listsAndTexts(inner),
    });
    taken = endOf(quote);
  }
  return [...blocks, ...listsAndTexts(between(message, taken, text.length))];
}

function listsAndTexts(part: Spanned): Block[] {
  const blocks: Block[] = [];
  const addText = (from: number, to: number): void => {
    const words = between(part, from, to);
    if (words.text) blocks.push({ kind: "text", pieces: piecesOf(words) });
  };
  let taken = 0;
  // A marker inside an entity is its content, as in code or a spoiler.
  for (const run of masked(part, () => true).matchAll(LIST)) {
    const items = [...run[0].matchAll(ITEM)].map(({ 1: indent = "", 2: number, indices }) => {
      const [from = 0, to = 0] = indices?.[3] ?? [];
      return {
        number: number ? Number(number) : undefined,
        depth: Math.min(Math.floor(indent.length / 2), MAX_DEPTH),
        pieces: piecesOf(slice(part, run.index + from, run.index + to)),
      };
    });
    addText(taken, run.index);
    blocks.push({ kind: "list", items });
    taken = run.index + run[0].length;
  }
  addText(taken, part.text.length);
  return blocks;
}

/** The text between two blocks, without the line break that ends the first. */
function between(whole: Spanned, from: number, to: number): Spanned {
  return slice(whole, from > 0 && whole.text[from] === "\n" ? from + 1 : from, to);
}

function slice({ text, entities }: Spanned, from: number, to: number): Spanned {
  const clipped = entities.map((entity) => {
    const start = Math.max(entity.start, from);
    return { ...entity, start: start - from, length: Math.min(endOf(entity), to) - start };
  });
  return { text: text.slice(from, to), entities: clipped.filter(({ length }) => length > 0) };
}

function piecesOf({ text, entities }: Spanned): Piece[] {
  return segments(text, toByteOffsets(text, entities));
}
