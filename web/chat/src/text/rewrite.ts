// Changes a text and keeps its entities on their words.

import type { Entity } from "./markup.js";

/** A text with entities in string offsets. */
export interface Spanned {
  text: string;
  entities: Entity[];
}

/** Replaces a range with `text`. */
export interface Edit {
  start: number;
  length: number;
  text: string;
}

/** The edits must be in order, and must not overlap. */
export function rewrite({ text, entities }: Spanned, edits: Edit[]): Spanned {
  let [result, taken] = ["", 0];
  for (const edit of edits) {
    result += text.slice(taken, edit.start) + edit.text;
    taken = edit.start + edit.length;
  }
  const moved = (at: number): number =>
    edits.reduce((sum, edit) => (edit.start + edit.length <= at ? sum + edit.text.length - edit.length : sum), at);
  return {
    text: result + text.slice(taken),
    entities: entities.map((entity) => {
      const start = moved(entity.start);
      return { ...entity, start, length: moved(entity.start + entity.length) - start };
    }),
  };
}

/** The text with a letter in place of each character of the chosen entities, so that no pattern finds a mark there. */
export function masked({ text, entities }: Spanned, isHidden: (entity: Entity) => boolean): string {
  return entities
    .filter(isHidden)
    .reduce((rest, { start, length }) => rest.slice(0, start) + "ø".repeat(length) + rest.slice(start + length), text);
}
