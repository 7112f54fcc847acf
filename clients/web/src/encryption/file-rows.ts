// A device's rows in a folder, for Node: in memory, with a log of their changes.
//
// Each opening has a number, a file `NUMBER.claim` and a log `NUMBER.rows`. It removes the lower claims before it reads, and a
// write counts only if its claim is still there afterwards. So no opening misses a write that has succeeded.

import { createHash } from "node:crypto";
import * as fs from "node:fs";
import { join } from "node:path";
import { joinParts, pairsOf, splitParts } from "./parts.js";
import { type Change, type RowStore, type Rows, type Scan, SUPERSEDED, Table } from "./rows.js";

/** A record's length and the start of its SHA-256. */
const HEADER_BYTES = 12;
/** Used keys and erased messages leave the log within this time. */
const REWRITE_MS = 60_000;
const RECORD_ROWS = 256;

/** Keeps each device in a folder of its own below `folder`. Only their owner can read them. */
export class FileRowStore implements RowStore {
  constructor(private readonly folder: string) {}

  async open(name: string): Promise<Rows> {
    const folder = this.#folderOf(name);
    fs.mkdirSync(folder, { recursive: true, mode: 0o700 });
    const numbers = (extension: string): number[] =>
      fs.readdirSync(folder).flatMap((file) => (file.endsWith(extension) && Number.parseInt(file, 10)) || []);
    const own = Math.max(0, ...numbers("")) + 1;
    const removeLower = (extension: string): void => {
      for (const number of numbers(extension))
        if (number < own) fs.rmSync(join(folder, number + extension), { force: true });
    };
    fs.writeFileSync(join(folder, `${own}.claim`), "", { flag: "wx" });
    removeLower(".claim");
    const last = Math.max(0, ...numbers(".rows"));
    const rows = new FileRows(join(folder, String(own)), last ? read(join(folder, `${last}.rows`)) : new Table());
    for (const extension of [".rows", ".new"]) removeLower(extension);
    return rows;
  }

  async erase(name: string): Promise<void> {
    fs.rmSync(this.#folderOf(name), { recursive: true, force: true });
  }

  /** Names can be too long for a file system, or differ only in case. */
  #folderOf(name: string): string {
    return join(this.folder, createHash("sha256").update(name).digest("hex").slice(0, 32));
  }
}

class FileRows implements Rows {
  /** Undefined once it is closed or has failed. */
  #log: number | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly path: string,
    private readonly table: Table,
  ) {
    this.#rewrite();
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    this.#check();
    return this.table.values.get(key);
  }

  async scan(scan: Scan): Promise<[string, Uint8Array][]> {
    this.#check();
    return this.table.scan(scan);
  }

  async write(changes: Change[]): Promise<void> {
    const log = this.#check();
    try {
      fs.writeFileSync(log, recordOf(changes));
      fs.fdatasyncSync(log);
    } catch (error) {
      // Nothing may follow a part of a record.
      this.#end();
      throw error;
    }
    this.#check();
    if (changes.some(([key]) => this.table.values.has(key)))
      this.#timer ??= setTimeout(() => this.#tidy(), REWRITE_MS).unref();
    this.table.apply(changes);
  }

  close(): void {
    if (this.#timer) this.#tidy();
    this.#end();
  }

  #check(): number {
    if (!fs.existsSync(`${this.path}.claim`)) throw new Error(SUPERSEDED);
    if (this.#log === undefined) throw new Error("the device's keys are closed");
    return this.#log;
  }

  #end(): void {
    clearTimeout(this.#timer);
    if (this.#log !== undefined) fs.closeSync(this.#log);
    this.#log = this.#timer = undefined;
  }

  #tidy(): void {
    try {
      this.#check();
      this.#rewrite();
    } catch {
      // The next access fails, and the next opening rewrites the log.
      this.#end();
    }
  }

  #rewrite(): void {
    this.#end();
    const [log, rows] = [fs.openSync(`${this.path}.new`, "w", 0o600), [...this.table.values]];
    try {
      for (let at = 0; at < rows.length; at += RECORD_ROWS)
        fs.writeFileSync(log, recordOf(rows.slice(at, at + RECORD_ROWS)));
      fs.fsyncSync(log);
      fs.renameSync(`${this.path}.new`, `${this.path}.rows`);
      if (process.platform !== "win32") syncFolder(join(this.path, ".."));
    } catch (error) {
      fs.closeSync(log);
      throw error;
    }
    this.#log = log;
  }
}

function syncFolder(path: string): void {
  const folder = fs.openSync(path, "r");
  try {
    fs.fsyncSync(folder);
  } finally {
    fs.closeSync(folder);
  }
}

function checksum(body: Uint8Array): Buffer {
  return createHash("sha256")
    .update(body)
    .digest()
    .subarray(0, HEADER_BYTES - 4);
}

function recordOf(changes: Change[]): Buffer {
  const body = joinParts(changes.flat());
  const record = Buffer.concat([Buffer.alloc(4), checksum(body), body]);
  record.writeUInt32LE(body.length);
  return record;
}

/** A crash can cut off the last record. Damage before it is an error, since stale keys must not be used again. */
function read(path: string): Table {
  const [log, table] = [fs.readFileSync(path), new Table()];
  for (let at = 0; at + HEADER_BYTES <= log.length;) {
    const end = at + HEADER_BYTES + log.readUInt32LE(at);
    const body = log.subarray(at + HEADER_BYTES, end);
    if (end > log.length || !checksum(body).equals(log.subarray(at + 4, at + HEADER_BYTES))) {
      if (end < log.length && log.subarray(at).some(Boolean)) throw new Error(`${path} is damaged at byte ${at}`);
      break;
    }
    table.apply(pairsOf(splitParts(body)));
    at = end;
  }
  return table;
}
