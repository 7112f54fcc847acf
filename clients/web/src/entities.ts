// Converts the offsets of entities. The API counts bytes of UTF-8; JavaScript strings and selections count UTF-16 code units.

/** A part of a text, such as a `TextEntity`. */
export interface TextRange {
  start: number;
  length: number;
}

/** A part of a text in which the same entities apply. */
export interface Segment<Entity> {
  text: string;
  entities: Entity[];
}

/** The entities of an event, with offsets for `text.slice`. */
export function toStringOffsets<Entity extends TextRange>(text: string, entities: readonly Entity[]): Entity[] {
  return convert(text, entities, utf8Length, (character) => character.length);
}

/** Entities with offsets from a string or a selection, for `send` and `edit`. */
export function toByteOffsets<Entity extends TextRange>(text: string, entities: readonly Entity[]): Entity[] {
  return convert(text, entities, (character) => character.length, utf8Length);
}

/** Cuts an event's text at the edges of its entities, for rendering. */
export function segments<Entity extends TextRange>(text: string, entities: readonly Entity[]): Segment<Entity>[] {
  const ranges = toStringOffsets(text, entities);
  const cuts = edges(ranges).filter((at) => at > 0 && at < text.length);
  const covers = (range: TextRange | undefined, at: number): boolean =>
    !!range && range.start <= at && at < range.start + range.length;
  return [0, ...cuts].map((from, place) => ({
    text: text.slice(from, cuts[place]),
    entities: entities.filter((_, index) => covers(ranges[index], from)),
  }));
}

/** A lone surrogate is sent as U+FFFD, which has three bytes too. */
function utf8Length(character: string): number {
  const code = character.codePointAt(0) ?? 0;
  return code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
}

function edges(ranges: readonly TextRange[]): number[] {
  return [...new Set(ranges.flatMap(({ start, length }) => [start, start + length]))].sort((a, b) => a - b);
}

type Measure = (character: string) => number;

/** An offset inside a character moves to the character's end, and one beyond the text to the text's end. */
function convert<Entity extends TextRange>(text: string, all: readonly Entity[], from: Measure, to: Measure): Entity[] {
  const converted = new Map<number, number>();
  const characters = text[Symbol.iterator]();
  let [before, after] = [0, 0];
  for (const edge of edges(all)) {
    while (before < edge) {
      const { value } = characters.next();
      if (value === undefined) break;
      before += from(value);
      after += to(value);
    }
    converted.set(edge, after);
  }
  return all.map((entity) => {
    const start = converted.get(entity.start) ?? 0;
    return { ...entity, start, length: (converted.get(entity.start + entity.length) ?? 0) - start };
  });
}
