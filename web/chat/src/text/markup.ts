// Turns the marks that people type (**bold**, `code`, @name) into entities, and back for an edit. Only marks are ever removed
// or replaced, and only where they cannot be part of a path, a pattern or a formula.

import {
  EntityKind,
  isLink,
  type Segment,
  segments,
  type TextEntity,
  toByteOffsets,
  toStringOffsets,
} from "@stentor/client";
import { withBullets, withQuoteMarks, withQuotes } from "./blocks.js";
import { findMentions, type Handles } from "./mentions.js";
import { masked, type Spanned } from "./rewrite.js";
import { type Shortcodes, withEmoji } from "./shortcodes.js";

export type Entity = Pick<TextEntity, "kind" | "start" | "length" | "value">;
export type Piece = Segment<Entity>;

/** A text with entities in bytes, as it is sent. */
export interface Marked {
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
const MAX_ENTITY_BYTES = 1_600;
const ENTITY_BYTES = 17;
/** Marks count at the edges of words only, so that snake_case and 2**3**4 stay what they are. `_` needs a space before it. */
const TYPED =
  /(```)(?:([\w+#-]{0,32})\n)?([^`].*?)\n?```|(?<![\w*~|`/\\@=.])(?:(`|\*\*|(?<![^\s(])_|~~)(?!\4)(\S(?:[^\n]{0,500}?\S)??)\4|(\|\|)([^\s|](?:[^|]*[^\s|])?)\|\|)(?![\w*~|`/\\]|\.\w)|https?:\/\/\S+/dgsu;
/** Emphasis encloses prose: it starts like a word or a quotation, and ends like a word or a sentence. */
const PROSE_START = /^[\p{L}\p{N}\p{Sc}\p{Extended_Pictographic}\p{Pi}"'(（「《¿¡#]/u;
const PROSE_END = /[\p{L}\p{M}\p{N}\p{Sc}\p{Extended_Pictographic}\p{Emoji_Modifier}\p{Pf}"')）」》.!?:%。！？：…]$/u;
const ADDRESS = /\bhttps?:\/\/[^\s<>"\p{C}\u3000-\u303f\uff00-\uff65]{1,2000}/giu;
const BRACKETS: Record<string, string> = { ")": "(", "]": "[", "}": "{" };

export const pieces: (text: string, entities: Entity[]) => Piece[] = segments;

const cost = ({ value }: Pick<Entity, "value">): number => ENTITY_BYTES + new TextEncoder().encode(value).length;

/** Mentions come first: they notify, and a mark is only lost from view. */
function withinLimit(entities: Entity[]): Entity[] {
  let bytes = 0;
  return entities.filter((entity) => {
    bytes += cost(entity);
    return bytes <= MAX_ENTITY_BYTES;
  });
}

export function parse(typed: string, handles: Handles, shortcodes: Shortcodes): Marked {
  const inline = parseInline(typed, handles);
  const bytesLeft = inline.entities.reduce((left, entity) => left - cost(entity), MAX_ENTITY_BYTES);
  const { text, entities } = withEmoji(
    withBullets(withQuotes(inline, Math.floor(bytesLeft / ENTITY_BYTES))),
    shortcodes,
  );
  return { text, entities: toByteOffsets(text, entities) };
}

function parseInline(typed: string, handles: Handles): Spanned {
  const mentions = withinLimit(findMentions(typed, handles));
  // A name can hold marks, which are none.
  const nameless = masked({ text: typed, entities: mentions }, () => true);
  const entities: Entity[] = [];
  let [text, taken] = ["", 0];
  let bytesLeft = mentions.reduce((left, mention) => left - cost(mention), MAX_ENTITY_BYTES);
  const copy = (from: number, to: number, isCode = false): void => {
    for (const mention of isCode ? [] : mentions.filter(({ start }) => from <= start && start < to))
      entities.push({ ...mention, start: mention.start - from + text.length });
    text += typed.slice(from, to);
  };
  for (const match of nameless.matchAll(TYPED)) {
    const kind = MARKS.find(([known]) => known === (match[1] ?? match[4] ?? match[6]))?.[1];
    const [from = 0, to = 0] = match.indices?.[3] ?? match.indices?.[5] ?? match.indices?.[7] ?? [];
    const [words, value, isCode] = [nameless.slice(from, to), match[2] ?? "", kind === EntityKind.CODE];
    if (kind === undefined || bytesLeft < cost({ value })) continue;
    if (!isCode && !(PROSE_START.test(words) && PROSE_END.test(words.slice(-2)))) continue;
    bytesLeft -= cost({ value });
    copy(taken, match.index);
    entities.push({ kind, start: text.length, length: to - from, value });
    copy(from, to, isCode);
    taken = match.index + match[0].length;
  }
  copy(taken, typed.length);
  return { text, entities };
}

/** The text as it was typed, with its mentions. The entities of `before`, an earlier version, stay where its text does. */
export function verbatim(typed: string, handles: Handles, before?: Marked): Marked {
  const kept = before ? carryOver(before, typed) : [];
  const isTaken = ({ start }: Entity): boolean =>
    kept.some((old) => (isMention(old) || old.kind === EntityKind.CODE) && overlaps(old, start));
  const added = findMentions(typed, handles).filter((mention) => !isTaken(mention));
  const all = [...kept, ...withinLimit([...kept, ...added]).slice(kept.length)];
  return { text: typed, entities: toByteOffsets(typed, all) };
}

const isMention = ({ kind }: Entity): boolean => kind === EntityKind.MENTION || kind === EntityKind.MENTION_ALL;
const overlaps = ({ start, length }: Entity, at: number): boolean => start <= at && at < start + length;

/** In string offsets. What lies between the common start and the common end counts as changed. */
function carryOver({ text: old, entities }: Marked, typed: string): Entity[] {
  const most = Math.min(old.length, typed.length);
  let [head, tail] = [0, 0];
  while (head < most && old[head] === typed[head]) head++;
  while (head + tail < most && old.at(-1 - tail) === typed.at(-1 - tail)) tail++;
  const [changeEnd, shift] = [old.length - tail, typed.length - old.length];
  let searched = head;
  return toStringOffsets(old, entities).flatMap((entity) => {
    const { start, length } = entity;
    if (start + length <= head) return [entity];
    if (start >= changeEnd) return [{ ...entity, start: start + shift }];
    const isAround = start <= head && start + length >= changeEnd && length + shift > 0;
    if (isAround && !isMention(entity)) return [{ ...entity, length: length + shift }];
    // Between two changes, its words can still be there.
    const found = typed.indexOf(old.slice(start, start + length), Math.min(searched, start));
    if (found < 0) return [];
    searched = found;
    return [{ ...entity, start: found }];
  });
}

/** The text with its marks again, to be edited; none if typing it would not give the same message. */
export function unparse({ text, entities }: Marked, handles: Handles, shortcodes: Shortcodes): string | undefined {
  const marked = entities.filter((entity) => !isMention(entity));
  const quoted = withQuoteMarks({ text, entities: toStringOffsets(text, marked) });
  const parts = pieces(quoted.text, toByteOffsets(quoted.text, quoted.entities)).map(({ text, entities: [entity] }) => {
    if (entity?.kind === EntityKind.CODE && (entity.value || /[\n`]|^\s|\s$/.test(text)))
      return `\`\`\`${entity.value}\n${text}\n\`\`\``;
    const mark = MARKS.find(([, kind]) => kind === entity?.kind)?.[0] ?? "";
    return mark + text + mark;
  });
  const typed = parts.join("");
  return isSame(parse(typed, handles, shortcodes), { text, entities }) ? typed : undefined;
}

export function isSame(a: Marked, b: Marked): boolean {
  const key = ({ entities }: Marked): string =>
    JSON.stringify(entities.map(({ kind, start, length, value }) => [kind, start, length, value]).sort());
  return a.text === b.text && key(a) === key(b);
}

/** A text cut at the web addresses in it: those are at the odd places. */
export function addresses(text: string): string[] {
  const parts: string[] = [];
  let taken = 0;
  for (const { 0: found, index } of text.matchAll(ADDRESS)) {
    const address = withoutSentence(found);
    if (!isLink(address) || address.endsWith("://")) continue;
    parts.push(text.slice(taken, index), address);
    taken = index + address.length;
  }
  return [...parts, text.slice(taken)];
}

/** An address ends before the first bracket that it has not opened, and before the punctuation that follows it. */
function withoutSentence(found: string): string {
  const open: Record<string, number> = { "(": 0, "[": 0, "{": 0 };
  let end = 0;
  for (; end < found.length; end++) {
    const character = found.charAt(end);
    const bracket = BRACKETS[character] ?? character;
    const count = open[bracket];
    if (count === undefined) continue;
    if (bracket !== character && count === 0) break;
    open[bracket] = count + (bracket === character ? 1 : -1);
  }
  while (/[.,:;!?'([{’”»…]/.test(found.charAt(end - 1))) end--;
  return found.slice(0, end);
}
