import "fake-indexeddb/auto";
import { mkdtempSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import { FileRowStore } from "./file-rows.js";
import { type Change, indexedDbRowStore, MemoryRowStore, type Rows, SUPERSEDED } from "./rows.js";

const folder = mkdtempSync(join(tmpdir(), "stentor-rows-"));
afterAll(() => rmSync(folder, { recursive: true }));

const row = (key: string, value = key): Change => [key, new TextEncoder().encode(value)];

async function scanned(rows: Rows, from = "", to = "~", limit = 9, reverse = false): Promise<string> {
  return (await rows.scan({ from, to, limit, reverse })).map(([, value]) => new TextDecoder().decode(value)).join();
}

describe.each([
  ["IndexedDB", indexedDbRowStore],
  ["memory", new MemoryRowStore()],
  ["files", new FileRowStore(join(folder, "all"))],
])("%s", (_, store) => {
  test("scans ranges in both directions, and tells an empty value from none", async () => {
    const rows = await store.open("ranges");
    await rows.write([row("d"), row("b"), row("a"), row("c"), row("e"), row("z", "")]);
    await rows.write([["c", undefined], ["missing", undefined], row("b", "B")]);
    expect(await scanned(rows, "b", "e")).toBe("B,d");
    expect(await scanned(rows, "a", "y", 2)).toBe("a,B");
    expect(await scanned(rows, "a", "e", 2, true)).toBe("d,B");
    expect([await scanned(rows, "e", "a"), await scanned(rows, "b", "b"), await scanned(rows, "a", "e", 0)]).toEqual([
      "",
      "",
      "",
    ]);
    expect([(await rows.get("z"))?.length, await rows.get("c")]).toEqual([0, undefined]);
    await rows.close();
  });

  test("concurrent calls take effect in their order, also on rows that were just found absent", async () => {
    const rows = await store.open("order");
    await rows.write([row("c")]);
    const read = async (key: string): Promise<string> => new TextDecoder().decode(await rows.get(key));
    expect([await read("a"), await read("b"), await read("c"), await read("d")]).toEqual(["", "", "c", ""]);
    const calls = [
      read("0"),
      scanned(rows, "", "~", 9, true),
      rows.write([row("b")]),
      rows.write([row("e")]),
      read("b"),
    ];
    expect(await Promise.all(calls)).toEqual(["", "c", undefined, undefined, "b"]);
    expect([await read("b"), await read("e")]).toEqual(["b", "e"]);
    await rows.close();
  });

  test("an earlier opening, as of a frozen tab, neither reads nor writes", async () => {
    const frozen = await store.open("fence");
    await frozen.write([row("a", "before")]);
    const next = await store.open("fence");
    await expect(frozen.write([row("a", "stale"), row("b")])).rejects.toThrow(SUPERSEDED);
    await expect(frozen.get("a")).rejects.toThrow(SUPERSEDED);
    await expect(scanned(frozen)).rejects.toThrow(SUPERSEDED);
    expect(await scanned(next)).toBe("before");
    await Promise.all([frozen.close(), store.erase("fence")]);
    await expect(next.write([row("b")])).rejects.toThrow();
    const fresh = await store.open("fence");
    expect(await scanned(fresh)).toBe("");
    await Promise.all([next.close(), fresh.close()]);
  });
});

test("a file loses only a cut last write, refuses damage, and drops old values", async () => {
  const store = new FileRowStore(join(folder, "one"));
  const log = (): string => {
    const files = readdirSync(join(folder, "one"), { recursive: true, encoding: "utf8" });
    return join(folder, "one", files.find((file) => file.endsWith(".rows")) as string);
  };
  const crashed = await store.open("d");
  await crashed.write([row("a", "used key")]);
  await crashed.write([row("b"), row("c")]);
  truncateSync(log(), readFileSync(log()).length - 1);
  const rows = await store.open("d");
  expect(await scanned(rows)).toBe("used key");
  await rows.write([row("a", "next key")]);
  await Promise.all([crashed.close(), rows.close()]);
  expect(readFileSync(log(), "latin1").match(/\w{4} key/g)).toEqual(["next key"]);

  const last = await store.open("d");
  await last.write([row("b")]);
  await last.close();
  writeFileSync(log(), readFileSync(log(), "latin1").replace("next", "nest"), "latin1");
  await expect(store.open("d")).rejects.toThrow("damaged at byte 0");
});
