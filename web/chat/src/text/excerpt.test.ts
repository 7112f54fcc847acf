import { expect, test } from "vitest";
import { excerpt, type Stretch } from "./excerpt.js";

const written = (all: Stretch[]): string => all.map(({ text, isMatch }) => (isMatch ? `[${text}]` : text)).join("");

test("ranges count bytes, and adjacent matches are one", () => {
  const matches = [
    { start: 10, length: 3 },
    { start: 13, length: 3 },
  ];
  expect(written(excerpt("🎉微信支付\n\n好", matches))).toBe("🎉微信[支付] 好");
});

test("a late match comes into the first line, and a long text is cut", () => {
  const text = `${"filler ".repeat(100)}needle ${"🎉".repeat(500)}`;
  const shown = written(excerpt(text, [{ start: 700, length: 6 }]));
  expect(shown).toMatch(/^…filler filler filler \[needle\] 🎉/);
  expect([...shown].length).toBe(242);
  expect(shown.endsWith("🎉")).toBe(true);
});

test("a match inside a spoiler stays covered", () => {
  const matches = [
    { start: 0, length: 3 },
    { start: 12, length: 3 },
  ];
  expect(written(excerpt("the end: is the butler!", matches, [{ start: 9, length: 13 }]))).toBe("[the] end: ▒▒▒!");
});
