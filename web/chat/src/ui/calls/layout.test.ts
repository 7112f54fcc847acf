import { expect, test } from "vitest";
import { type Box, capacity, grid, seated, spotlight } from "./layout.js";

const overlap = (a: Box, b: Box): boolean =>
  a.left < b.left + b.width && b.left < a.left + a.width && a.top < b.top + b.height && b.top < a.top + a.height;

test.each([
  [1_256, 650],
  [890, 650],
  [374, 620],
  [304, 400],
  [760, 240],
])("tiles stay inside %i × %i, apart and recognisable", (width, height) => {
  for (const arrange of [grid, spotlight]) {
    for (let count = 1; count <= capacity({ width, height }, arrange === spotlight); count++) {
      const boxes = arrange({ width, height }, count);
      expect(boxes).toHaveLength(count);
      for (const box of boxes) {
        expect(
          Math.min(box.left, box.top, width - box.left - box.width, height - box.top - box.height),
        ).toBeGreaterThan(-0.01);
        expect(Math.min(box.width, box.height)).toBeGreaterThan(80);
        expect(boxes.filter((other) => overlap(box, other))).toEqual([box]);
      }
    }
  }
});

test("a speaker without a place gets one and keeps it, and nobody else moves", () => {
  const ids = ["a", "b", "c", "d", "e"];
  expect(seated(ids, [], undefined, 3)).toEqual(["a", "b", "c"]);
  expect(seated(ids, ["a", "b", "c"], "e", 3)).toEqual(["a", "b", "e"]);
  expect(seated(ids, ["a", "b", "e"], "a", 3)).toEqual(["a", "b", "e"]);
  expect(seated(["a", "c", "d", "e"], ["a", "b", "e"], "b", 3)).toEqual(["a", "e", "c"]);
});
