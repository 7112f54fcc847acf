// Emoji shortcodes, such as `:smile:`: where a text has one, and which are suggested at the caret.

import { EntityKind } from "@stentor/client";
import { type Edit, masked, rewrite, type Spanned } from "./rewrite.js";

/** The emoji of each name. */
export type Shortcodes = ReadonlyMap<string, string>;

/** Shortcodes stand apart from Latin words, so that 10:100:20, std::x::y and addresses stay what they are. */
const RUN = /https?:\/\/\S+|(?<![\w:/\\=])((?::[a-z\d_+-]{1,64}:)+)(?![\w:/\\])/g;
const BEGUN = /(?<![^\s(]):([a-z+][a-z\d_+-]{1,63})$/;
const CLOSED_CODE = /```.*?```|`[^`]+`/gs;
const MAX_TYPED = 66;

export function withEmoji(typed: Spanned, shortcodes: Shortcodes): Spanned {
  const edges = typed.entities.flatMap(({ start, length }) => [start, start + length]);
  const edits: Edit[] = [];
  const open = masked(typed, ({ kind }) => kind === EntityKind.CODE || kind === EntityKind.MENTION);
  for (const run of open.matchAll(RUN)) {
    for (const { 0: code, 1: name = "", index } of run[1]?.matchAll(/:([^:]+):/g) ?? []) {
      const [text, start, length] = [shortcodes.get(name), run.index + index, code.length];
      if (text && !edges.some((edge) => start < edge && edge < start + length)) edits.push({ start, length, text });
    }
  }
  return rewrite(typed, edits);
}

/** The shortcode that is being typed before the caret. It needs two characters, so that `:p` stays a face. Code has none. */
export function shortcodeAt(text: string, caret: number): { start: number; query: string } | undefined {
  const query = BEGUN.exec(text.slice(Math.max(0, caret - MAX_TYPED), caret))?.[1];
  if (query === undefined || text.slice(0, caret).replace(CLOSED_CODE, "").includes("`")) return undefined;
  return { start: caret - query.length - 1, query };
}

/** Names that begin with the query, the shortest first, and then those with a later word that does. */
export function suggestShortcodes(shortcodes: Shortcodes, query: string): [name: string, emoji: string][] {
  const found = [...shortcodes].filter(([name]) => `_${name}`.includes(`_${query}`));
  const isLater = (name: string): number => Number(!name.startsWith(query));
  return found.sort(([a], [b]) => isLater(a) - isLater(b) || a.length - b.length);
}
