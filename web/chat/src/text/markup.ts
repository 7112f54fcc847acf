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
  /(```)\n?([^`][\s\S]*?)\n?```|(?<![\w*~|`/@])(?:(`|\*\*|(?<![^\s(])_|~~|\|\|)(?!\3)(\S(?:.{0,500}?\S)??)\3(?![\w*~|`])|@(\S{1,130}))|https?:\/\/\S+/gu;
const ADDRESS = /\bhttps?:\/\/[^\s<>"\p{C}\u3000-\u303f\uff00-\uff65]{1,2000}/giu;

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

export function parse(typed: string, isUser: (id: string) => boolean): { text: string; entities: Entity[] } {
  const entities: Entity[] = [];
  let [text, taken, room] = ["", 0, MAX_ENTITY_BYTES];
  for (const match of typed.matchAll(TYPED)) {
    const found = match[5] ? mention(match[5], isUser) : marked(match[0], match[1] ?? match[3], match[2] ?? match[4]);
    if (!found) continue;
    room -= ENTITY_BYTES + encode(found.value).length;
    if (room < 0) break;
    text += typed.slice(taken, match.index);
    entities.push({
      kind: found.kind,
      start: encode(text).length,
      length: encode(found.shown).length,
      value: found.value,
    });
    text += found.shown;
    taken = match.index + found.typed.length;
  }
  return { text: text + typed.slice(taken), entities };
}

type Found = { kind: EntityKind; value: string; typed: string; shown: string } | undefined;

function marked(typed: string, mark: string | undefined, shown = ""): Found {
  const kind = MARKS.find(([known]) => known === mark)?.[1];
  return kind === undefined ? undefined : { kind, value: "", typed, shown };
}

function mention(word: string, isUser: (id: string) => boolean): Found {
  const user = [word, word.replace(/[.,:;!?)]+$/, "")].find((id) => isUser(id) || id === "all");
  if (!user) return undefined;
  const typed = `@${user}`;
  return isUser(user)
    ? { kind: EntityKind.MENTION, value: user, typed, shown: typed }
    : { kind: EntityKind.MENTION_ALL, value: "", typed, shown: typed };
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
  const typed = pieces(text, entities).map(({ text, entities: [entity] }) => {
    if (entity?.kind === EntityKind.LINK && entity.value !== text) return `${text} (${entity.value})`;
    if (entity?.kind === EntityKind.CODE && /[\n`]|^\s|\s$/.test(text)) return `\`\`\`\n${text}\n\`\`\``;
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
