import { expect, test } from "vitest";
import { fileSize, parseCoordinates, splitName } from "./files.js";
import { stopwatch } from "./time.js";

test("a name cannot hide its extension", () => {
  expect(splitName("photo\u202egpj.exe")).toEqual(["photo\ufffdgpj", ".exe"]);
  expect(splitName(`a.pdf${" ".repeat(200)}.exe `)[1]).toBe(".exe");
  expect(splitName(".profile")).toEqual([".profile", ""]);
  expect(splitName("")[0]).not.toBe("");
});

test("sizes and durations", () => {
  expect([0, 999, 999_999, 25_000_000n].map(fileSize)).toEqual(["0 B", "999 B", "1 MB", "25 MB"]);
  expect([0, 65_900, 3_665_000].map(stopwatch)).toEqual(["0:00", "1:05", "1:01:05"]);
});

test("typed coordinates", () => {
  expect(parseCoordinates(" −33.86，151.2 ")).toEqual({ latitude: -33.86, longitude: 151.2 });
  expect(parseCoordinates("0 0")).toEqual({ latitude: 0, longitude: 0 });
  for (const wrong of ["", "91, 0", "0, 181", "48,85 2,35", "Paris"]) expect(parseCoordinates(wrong)).toBeUndefined();
});
