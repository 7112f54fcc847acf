import { expect, test } from "vitest";
import { Namesakes, shortId, skeleton, visibleName } from "./namesakes.js";

test("names that look the same have one skeleton", () => {
  for (const name of ["alice  moon", "Ali\u200bce Moon", "Аliсe Moon", "AIice M00n", "Alíce Moon", "Ａlice rnoon"])
    expect(skeleton(name), name).toBe(skeleton("Alice Moon"));
  expect(skeleton("Alice Moor")).not.toBe(skeleton("Alice Moon"));
  expect([" \u3164\u200b", "\u202eAnn ", "👩‍💻"].map(visibleName)).toEqual(["", "Ann", "👩‍💻"]);
});

test("a long id is shortened where it differs from the others", () => {
  const uuid = "7c9e6679-7425-40de-944b-e07fc1f90ae7";
  expect(shortId(uuid, ["ann"])).toBe("7c9e66…");
  expect(shortId(uuid, [uuid.replace("7c9e6679", "7c9e6600")])).toBe("7c9e667…");
  expect(shortId("google-oauth2|1000000000123456", ["google-oauth2|1000000000654321"])).toBe("…123456");
});

test("a hint lasts as long as the name is ambiguous", () => {
  const names = new Namesakes();
  const hints = (): string[] => ["bob", "u1", "u2"].map((user) => names.hint(user));
  names.note("bob", "bob");
  names.note("u1", "Bob");
  names.note("u2", "Ann");
  expect(hints()).toEqual(["@bob", "@u1", ""]);
  names.note("u1", "Ann (@u2)");
  expect(hints()).toEqual(["", "@u1", ""]);
});
