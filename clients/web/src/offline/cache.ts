// The cache as a whole: changes to its conversations, its limits, and the timer that removes what has vanished or expired.

import type { Identity } from "../options.js";
import { Cached, dueMsOf, type Facts, type Limits, type Row } from "./conversation.js";
import { Database, result, type Tables } from "./database.js";

const MAX_PROFILES = 2_000;
/** The profile of an erased user goes after this time, also if no cached event tells of the erasure. */
const PROFILE_MS = 30 * 24 * 3_600_000;
/** The limits on conversations, bytes and profiles are applied this long after a change. */
const SWEEP_MS = 10_000;
/** Timers stand still while a machine sleeps. */
const LONGEST_SLEEP_MS = 60_000;

/** What the last connection has told. */
export interface Session {
  identity: Identity;
  clockOffsetMs: number;
  retentionMs: number;
}

/** An encoded message in the table `values`. */
export interface Value {
  key: [kind: "shown" | "participants" | "profile", id: string];
  bytes: Uint8Array;
  storedMs: number;
}

export interface Listener {
  /** Retention has removed the events before `firstSeq`, by this device's clock. */
  expired(conversation: string, firstSeq: bigint): void;
  error(error: unknown): void;
}

export class Cache {
  readonly #database: Database;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #timerMs = Infinity;
  #isClosed = false;
  #hasFailed = false;

  constructor(
    name: string,
    private readonly identity: Identity,
    private readonly limits: Limits,
    private readonly listener: Listener,
  ) {
    this.#database = new Database(name);
  }

  /** Runs a job. After a failure it resolves to undefined. */
  async run<T>(work: (tables: Tables, facts: Facts) => Promise<T>): Promise<T | undefined> {
    if (this.#isClosed) return undefined;
    try {
      const done = await this.#database.run(async (tables) => work(tables, await this.#facts(tables)));
      this.#hasFailed = false;
      return done;
    } catch (error) {
      this.#failed(error);
      return undefined;
    }
  }

  /** Loads conversations, changes each, and stores them. */
  change<T>(ids: string[], work: (cached: Cached, at: number) => T | Promise<T>): Promise<T[] | undefined> {
    return this.run(async (tables, facts) => {
      const results: T[] = [];
      for (const [at, id] of ids.entries()) {
        const cached = await Cached.load(tables, id, facts);
        results.push(await work(cached, at));
        await this.#save(cached);
        this.#sweepIn(Math.min(dueMsOf(cached.row, facts) - facts.nowMs, SWEEP_MS));
      }
      return results;
    });
  }

  keepSession(session: Session): void {
    void this.run((tables) => result(tables.values.put(session, "session")));
    void this.sweep();
  }

  keep(values: [Value["key"], Uint8Array][]): void {
    void this.run(async (tables, { nowMs }) => {
      for (const [key, bytes] of values) {
        // A conversation's values go with its row.
        const hasOwner = key[0] === "profile" || (await result(tables.conversations.count(key[1])));
        if (hasOwner) tables.values.put({ key, bytes, storedMs: nowMs } satisfies Value, key);
      }
      this.#sweepIn(SWEEP_MS);
    });
  }

  /** Removes what is due or beyond the limits, and returns the rows that are left. */
  sweep(): Promise<Row[] | undefined> {
    clearTimeout(this.#timer);
    this.#timerMs = Infinity;
    return this.run(async (tables, facts) => {
      const rows = await result<Row[]>(tables.conversations.getAll());
      rows.sort((a, b) => b.usedMs - a.usedMs);
      for (const row of rows.splice(facts.maxConversations)) new Cached(tables, row, facts).remove();
      let bytes = 0;
      for (const row of rows) {
        const fits = bytes + row.bytes <= facts.maxBytes;
        if (!fits || dueMsOf(row, facts) <= facts.nowMs) {
          const cached = new Cached(tables, row, facts);
          if (!fits) await cached.shrink(facts.maxBytes - bytes);
          await this.#save(cached);
        }
        bytes += row.bytes;
        this.#sweepIn(dueMsOf(row, facts) - facts.nowMs);
      }
      await dropProfiles(tables, facts.nowMs);
      return rows;
    });
  }

  /** Forgets the events of a conversation, or of all if `id` is empty. Returns the conversations. */
  dropEvents(id: string): Promise<string[] | undefined> {
    return this.run(async (tables, facts) => {
      const rows = await result<Row[]>(tables.conversations.getAll(id || undefined));
      for (const row of rows) {
        const cached = new Cached(tables, row, facts);
        cached.log.clear();
        await this.#save(cached);
      }
      return rows.map((row) => row.id);
    });
  }

  async clear(): Promise<void> {
    await this.#database
      .run(async (tables) => {
        for (const table of Object.values(tables)) table.clear();
      })
      .catch(() => {});
  }

  close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    return this.#database.close();
  }

  async #save(cached: Cached): Promise<void> {
    const firstSeq = await cached.save();
    if (firstSeq) this.listener.expired(cached.row.id, firstSeq);
  }

  async #facts({ values }: Tables): Promise<Facts> {
    const session = await result<Session | undefined>(values.get("session"));
    const { identity = this.identity, clockOffsetMs = 0, retentionMs = 0 } = session ?? {};
    return { ...this.limits, user: identity.user, nowMs: Date.now() + clockOffsetMs, retentionMs };
  }

  #sweepIn(delayMs: number): void {
    const waitMs = Math.min(Math.max(delayMs, 200), LONGEST_SLEEP_MS);
    if (this.#isClosed || delayMs === Infinity || performance.now() + waitMs >= this.#timerMs) return;
    clearTimeout(this.#timer);
    this.#timerMs = performance.now() + waitMs;
    this.#timer = setTimeout(() => this.sweep(), waitMs);
  }

  /** A cache that has missed a removal, is damaged or has filled the quota starts again. That also makes room for sends. */
  #failed(error: unknown): void {
    if (this.#hasFailed || this.#isClosed) return;
    this.#hasFailed = true;
    this.listener.error(error);
    if (Object(error).name !== "TimeoutError") void this.clear();
  }
}

async function dropProfiles({ values }: Tables, nowMs: number): Promise<void> {
  const profiles = await result<Value[]>(values.getAll(IDBKeyRange.bound(["profile"], ["profile", []])));
  profiles.sort((a, b) => b.storedMs - a.storedMs);
  for (const [at, { key, storedMs }] of profiles.entries())
    if (at >= MAX_PROFILES || storedMs + PROFILE_MS < nowMs) values.delete(key);
}
