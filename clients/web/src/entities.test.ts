import { expect, test } from "vitest";
import { segments, toByteOffsets, toStringOffsets } from "./entities.js";

const CHARACTERS = ["a", "é", "支", "😀", "\ufeff", "\ud800", "👩", "\u200d", "𠀀"];

test("every range of characters converts in both directions", () => {
  const text = CHARACTERS.join("");
  const prefixes = Array.from({ length: CHARACTERS.length + 1 }, (_, count) => CHARACTERS.slice(0, count).join(""));
  for (const [index, before] of prefixes.entries()) {
    for (const upto of prefixes.slice(index)) {
      const units = { start: before.length, length: upto.length - before.length, value: "x" };
      const start = Buffer.byteLength(before);
      const bytes = { start, length: Buffer.byteLength(upto) - start, value: "x" };
      expect(toByteOffsets(text, [units])).toEqual([bytes]);
      expect(toStringOffsets(text, [bytes])).toEqual([units]);
    }
  }
});

test("an offset never splits a character or leaves the text", () => {
  expect(toByteOffsets("😀b", [{ start: 1, length: 1e9 }])).toEqual([{ start: 4, length: 1 }]);
  expect(toStringOffsets("😀b", [{ start: 0, length: 2 }])).toEqual([{ start: 0, length: 2 }]);
});

test("segments cover the text, each with the entities that apply", () => {
  const [outer, inner] = [
    { start: 2, length: 8 },
    { start: 6, length: 3 },
  ];
  expect(segments("é😀支ab", [outer, inner])).toEqual([
    { text: "é", entities: [] },
    { text: "😀", entities: [outer] },
    { text: "支", entities: [outer, inner] },
    { text: "a", entities: [outer] },
    { text: "b", entities: [] },
  ]);
  expect(segments("", [])).toEqual([{ text: "", entities: [] }]);
});
