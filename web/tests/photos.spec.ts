// Sends the real photos in the folder STENTOR_PHOTOS, and checks the downloads with ExifTool, Pillow and libheif.

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "@playwright/test";
import { withoutLocation } from "../../clients/web/src/files/location.js";
import { test } from "./support/chat.js";
import { run } from "./support/cluster.js";

const FOLDER = process.env.STENTOR_PHOTOS ?? "";
/** Coordinates anywhere, and place names in the standard formats. */
const LOCATION = /GPS(?!Version)|Latitude|Longitude|MCCData|^(XMP|IPTC):.*(Location|City|State$|Country)/i;
const KEPT = /^(ICC_Profile:|EXIF:.*(Orientation|DateTimeOriginal|Model)$)/;
const HASH_PIXELS = `import hashlib, sys, PIL.Image
print(hashlib.sha256(PIL.Image.open(sys.argv[1]).tobytes()).hexdigest())`;

async function tags(path: string): Promise<Record<"location" | "kept", unknown[]>> {
  const [found] = JSON.parse(await run("exiftool", ["-json", "-duplicates", "-extractEmbedded", "-G0:4", path]));
  const matching = (names: RegExp): unknown[] =>
    Object.entries(found).filter(([name, value]) => names.test(name) && String(value).trim());
  return { location: matching(LOCATION), kept: matching(KEPT).map((tag) => String(tag).replace(/Copy\d+/, "")) };
}

async function pixels(path: string, scratch: string): Promise<string> {
  if (!/\.(hei[cf]|avif)$/i.test(path)) return run("python3", ["-c", HASH_PIXELS, path]);
  await run("heif-convert", [path, scratch]);
  return pixels(scratch, scratch);
}

test("real photos lose their location and keep their pixels", { tag: "@soak" }, async ({ cluster }) => {
  test.skip(!FOLDER, "STENTOR_PHOTOS names no folder");
  test.setTimeout(1_800_000);
  await cluster.run("conversation", "create", "--id", "album");
  const names = readdirSync(FOLDER, { recursive: true, encoding: "utf8" });
  const counts = { sent: 0, located: 0, changed: 0, decoded: 0 };
  for (const name of names.filter((it) => /\.(jpe?g|png|webp|gif|hei[cf]|avif)$/i.test(it))) {
    const [path, copy] = [join(FOLDER, name), join(cluster.dir, name.replaceAll("/", "-"))];
    const [message] = await cluster.rows<{ seq: number }>("send", "album", "--file", path);
    await cluster.run("file", "get", "album", String(message?.seq), "--output", copy);
    const [original, received, after] = [readFileSync(path), readFileSync(copy), await tags(copy)];
    const fromWeb = await (await withoutLocation(new Blob([original]))).arrayBuffer();
    expect.soft(received.equals(Buffer.from(fromWeb)), `${name}: Rust and TypeScript agree`).toBe(true);
    expect.soft(after.location, name).toEqual([]);
    counts.sent++;
    if (received.equals(original)) continue;
    const [before, scratch] = [await tags(path), join(cluster.dir, "decoded.jpg")];
    expect.soft(after.kept.sort(), name).toEqual(before.kept.sort());
    // Some samples are damaged on purpose.
    const hash = await pixels(path, scratch).catch(() => console.log(`${name}: the original does not decode`));
    if (hash) expect.soft(await pixels(copy, scratch), name).toBe(hash);
    counts.changed++;
    counts.located += Number(before.location.length > 0);
    counts.decoded += Number(!!hash);
  }
  console.log(`figure: photos: ${JSON.stringify(counts)}`);
  expect(Math.min(counts.located, counts.decoded)).toBeGreaterThan(0);
});
