// Marks that people type (**bold**, `code`, @name) as entities, and entities as pieces of a text. Entities count bytes of UTF-8.

import { EntityKind, isLink, type TextEntity } from "@stentor/client";

export type Entity = Pick<TextEntity, "kind" | "start" | "length" | "value">;

/** A stretch of text to which the same entities apply. */
export interface Piece {
  text: string;
  entities: Entity[];
}

const MARKS: [string, EntityKind][] = [
  ["`", EntityKind.CODE],
  ["```", EntityKind.CODE],
  ["**", EntityKind.BOLD],
  ["_", EntityKind.ITALIC],
  ["~~", EntityKind.STRIKETHROUGH],
  ["||", EntityKind.SPOILER],
];
/** Within what the server takes. Further marks stay as they were typed. */
const MAX_ENTITY_BYTES = 1_200;
const ENTITY_BYTES = 14;
/** Marks count at the edges of words only, so that snake_case and 2**3**4 stay what they are. `_` needs a space before it. */
const TYPED =
  /(```)(?:([\w+#-]{0,32})\n)?([^`].*?)\n?```|(?<![\w*~|`/@])(?:(`|\*\*|(?<![^\s(])_|~~)(?!\4)(\S(?:[^\n]{0,500}?\S)??)\4|(\|\|)([^\s|](?:[^|]*[^\s|])?)\|\|)(?![\w*~|`])|https?:\/\/\S+/gsu;
/** An `@` at the start of a word, and what may be a user's id behind it. */
const MENTION = /(?<![\w/@])@(?=([^\n]{1,129}))/gu;
const ADDRESS = /\bhttps?:\/\/[^\s<>"\p{C}\u3000-\u303f\uff00-\uff65]{1,2000}/giu;

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

export function parse(typed: string, users: ReadonlySet<string>): { text: string; entities: Entity[] } {
  const entities: Entity[] = [];
  let [text, taken, bytesLeft] = ["", 0, MAX_ENTITY_BYTES];
  const mark = (kind: EntityKind, before: string, words: string, value: string): boolean => {
    bytesLeft -= ENTITY_BYTES + encode(value).length;
    return (
      bytesLeft >= 0 && entities.push({ kind, start: encode(before).length, length: encode(words).length, value }) > 0
    );
  };
  const add = (words: string, isCode = false): void => {
    for (const { 1: rest = "", index } of isCode ? [] : words.matchAll(MENTION)) {
      const id = longestId(rest, [...users, "all"]);
      const [kind, value] = users.has(id) ? [EntityKind.MENTION, id] : [EntityKind.MENTION_ALL, ""];
      if (id && !mark(kind, text + words.slice(0, index), `@${id}`, value)) break;
    }
    text += words;
  };
  for (const match of typed.matchAll(TYPED)) {
    const kind = MARKS.find(([known]) => known === (match[1] ?? match[4] ?? match[6]))?.[1];
    if (kind === undefined) continue;
    add(typed.slice(taken, match.index));
    const words = match[3] ?? match[5] ?? match[7] ?? "";
    add(mark(kind, text, words, match[2] ?? "") ? words : match[0], kind === EntityKind.CODE);
    taken = match.index + match[0].length;
  }
  add(typed.slice(taken));
  return { text, entities };
}

/** The longest id with which the words begin. Chinese and Japanese need no space behind it. */
function longestId(words: string, ids: string[]): string {
  const goesOn = /^(?![\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}])[\p{L}\p{N}_-]/u;
  const fitting = ids.filter((id) => words.startsWith(id) && !goesOn.test(words.slice(id.length)));
  return fitting.sort((a, b) => b.length - a.length)[0] ?? "";
}

export function pieces(text: string, entities: Entity[]): Piece[] {
  if (!entities.length) return [{ text, entities }];
  const bytes = encode(text);
  const edges = entities.flatMap(({ start, length }) => [start, start + length]);
  const cuts = [...new Set([0, ...edges])].filter((at) => at < bytes.length).sort((a, b) => a - b);
  return cuts.map((from, place) => ({
    text: decoder.decode(bytes.subarray(from, cuts[place + 1])),
    entities: entities.filter(({ start, length }) => start <= from && from < start + length),
  }));
}

/** The text with its marks again, to be edited. */
export function unparse(text: string, entities: Entity[]): string {
  const marked = entities.filter(({ kind }) => kind !== EntityKind.MENTION && kind !== EntityKind.MENTION_ALL);
  const typed = pieces(text, marked).map(({ text, entities: [entity] }) => {
    if (entity?.kind === EntityKind.LINK && entity.value !== text) return `${text} (${entity.value})`;
    if (entity?.kind === EntityKind.CODE && (entity.value || /[\n`]|^\s|\s$/.test(text)))
      return `\`\`\`${entity.value}\n${text}\n\`\`\``;
    const mark = MARKS.find(([, kind]) => kind === entity?.kind)?.[0] ?? "";
    return mark + text + mark;
  });
  return typed.join("");
}

/** A text cut at the web addresses in it: those are at the odd places. */
export function addresses(text: string): string[] {
  const parts: string[] = [];
  let taken = 0;
  for (const { 0: found, index } of text.matchAll(ADDRESS)) {
    const address = found.replace(found.includes("(") ? /[.,:;!?']{1,9}$/ : /[.,:;!?')\]]{1,9}$/, "");
    if (!isLink(address)) continue;
    parts.push(text.slice(taken, index), address);
    taken = index + address.length;
  }
  return [...parts, text.slice(taken)];
}
