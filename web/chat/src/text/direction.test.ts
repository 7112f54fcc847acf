import { expect, test } from "vitest";
import { directed, directionOf } from "./direction.js";
import { type Piece, pieces, verbatim } from "./markup.js";

function piecesOf(typed: string): Piece[] {
  const { text, entities } = verbatim(typed, new Map(["Bob Lee", "שרה"].map((user) => [user, user])));
  return pieces(text, entities);
}

test.for([
  ["@Bob Lee שלום?", "rtl"],
  ["@all 3 مرحبا ok", "rtl"],
  ["@שרה hello", "ltr"],
  ["@Bob Lee hello", undefined],
  ["@שרה", undefined],
  ["שלום", undefined],
])("%s has the direction %s", ([typed = "", direction]) => expect(directionOf(piecesOf(typed))).toBe(direction));

test("a preview gets direction marks only where it needs them", () => {
  expect(directed(piecesOf("@Bob Lee שלום?"))).toBe("\u200f\u2068@Bob Lee\u2069 שלום?");
  expect(directed(piecesOf("@Bob Lee hello"))).toBe("@Bob Lee hello");
});
