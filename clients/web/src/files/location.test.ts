// Tests of the removal of locations, with the cases that the Rust SDK runs too.

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { withoutLocation } from "./location.js";

const cases: { name: string; file: string; sent?: string }[] = JSON.parse(
  readFileSync(new URL("../../../location-cases.json", import.meta.url), "utf8"),
);

test.each(cases)("$name", async ({ file, sent = file }) => {
  const content = new Blob([Buffer.from(file, "hex")], { type: "image/x" });
  const result = await withoutLocation(content);
  expect([Buffer.from(await result.arrayBuffer()).toString("hex"), result.type]).toEqual([sent, "image/x"]);
  expect(await withoutLocation(result)).toBe(result);
  for (let size = 0; size < content.size; size += 7)
    expect((await withoutLocation(content.slice(0, size))).size).toBe(size);
});

test("repeated signatures take linear time", async () => {
  for (const part of [
    "<exif:GPS>",
    "<exif:GPS ",
    "<\0r\0d\0f\0:\0R\0D\0F",
    "MM\0*\0\0\0\x08",
    "\x1c\x02\0\0\x0c8BIM\x04\x04\0\0\0\0\0\0",
  ]) {
    const content = new Blob(["GIF89a", part.repeat(30_000)]);
    expect(await withoutLocation(content)).toBe(content);
  }
});
