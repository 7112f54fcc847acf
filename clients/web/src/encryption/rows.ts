// Where a device keeps its keys, groups and decrypted history. A message that is encrypted from stale state is unreadable, so
// only the latest opening of a store may use it.

/** A key with its new value; `undefined` removes the row. */
export type Change = [key: string, value: Uint8Array | undefined];

/** Up to `limit` rows from `from` to before `to`. Keys are ASCII. */
export interface Scan {
  from: string;
  to: string;
  limit: number;
  /** Begin with the highest key. */
  reverse: boolean;
}

export interface Rows {
  get(key: string): Promise<Uint8Array | undefined>;
  scan(scan: Scan): Promise<[key: string, value: Uint8Array][]>;
  /** Writes all changes or none, and resolves when they are durable. Calls take effect in their order. */
  write(changes: Change[]): Promise<void>;
  close(): void | Promise<void>;
}

export interface RowStore {
  /** Opens the rows of one device. From then on, every call on an earlier opening must reject. */
  open(name: string): Promise<Rows>;
  erase(name: string): Promise<void>;
}

export const SUPERSEDED = "another client has opened the device's keys";

/** Rows in memory, in the order of their keys. */
export class Table {
  readonly values = new Map<string, Uint8Array>();
  readonly #keys: string[] = [];

  scan({ from, to, limit, reverse }: Scan): [string, Uint8Array][] {
    const [first, end] = [this.#place(from), this.#place(to)];
    const keys = reverse
      ? this.#keys.slice(Math.max(first, end - limit), end).reverse()
      : this.#keys.slice(first, Math.min(end, first + limit));
    return keys.map((key) => [key, this.values.get(key) as Uint8Array]);
  }

  apply(changes: Change[]): void {
    for (const [key, value] of changes) {
      if (value && !this.values.has(key)) this.#keys.splice(this.#place(key), 0, key);
      if (value) this.values.set(key, value);
      else if (this.values.delete(key)) this.#keys.splice(this.#place(key), 1);
    }
  }

  /** The index of the first key that is not lower. */
  #place(key: string): number {
    let [low, high] = [0, this.#keys.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#keys[middle] as string) < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Lasts as long as the object, so it is for tests: a device that has lost its keys needs approval again. */
export class MemoryRowStore implements RowStore {
  readonly #opened = new Map<string, { table: Table }>();

  async open(name: string): Promise<Rows> {
    const opening = { table: this.#opened.get(name)?.table ?? new Table() };
    this.#opened.set(name, opening);
    const table = (): Table => {
      if (this.#opened.get(name) !== opening) throw new Error(SUPERSEDED);
      return opening.table;
    };
    return {
      get: async (key) => table().values.get(key),
      scan: async (scan) => table().scan(scan),
      write: async (changes) => table().apply(changes),
      close: () => {},
    };
  }

  async erase(name: string): Promise<void> {
    this.#opened.delete(name);
  }
}

const TABLE = "rows";
/** The row with the fencing number. A number sorts before all texts, so no scan finds it. */
const FENCE = 0;
const OPEN_MS = 10_000;
/** Empty ranges are trusted only briefly, since answering from one does not check the fencing number. */
const GAPS = { max: 64, validMs: 500 };

/** A database for each device. Each transaction checks the fencing number, since a frozen tab can wake up at any time. */
export const indexedDbRowStore: RowStore = {
  async open(name) {
    const database = await openDatabase(name);
    // Random, so that it also differs after the site's data was cleared.
    const fence = crypto.getRandomValues(new Uint32Array(4)).join();
    const claim = database.transaction(TABLE, "readwrite");
    claim.objectStore(TABLE).put(fence, FENCE);
    await completion(claim).catch((error) => {
      database.close();
      throw error;
    });
    return new IndexedDbRows(database, fence);
  },

  erase: (name) =>
    new Promise((resolve, reject) => {
      const request = indexedDB.deleteDatabase(name);
      request.onerror = () => reject(request.error);
      // A frozen tab delays the deletion, but every later opening waits for it.
      request.onsuccess = request.onblocked = () => resolve();
    }),
};

interface Job {
  writes: boolean;
  work(table: IDBObjectStore): void;
  resolve(): void;
  reject(error: unknown): void;
}

/** Calls that arrive during a transaction share the next one, since a transaction costs more than its requests. */
class IndexedDbRows implements Rows {
  readonly #waiting: Job[] = [];
  #isRunning = false;
  /** Ranges without rows, as of the last write. Decrypting a message looks up two rows that are nearly always absent. */
  #gaps: { from: string; to: IDBValidKey | undefined; foundMs: number }[] = [];

  constructor(
    private readonly database: IDBDatabase,
    private readonly fence: string,
  ) {}

  async get(key: string): Promise<Uint8Array | undefined> {
    const [gaps, nowMs] = [this.#gaps, performance.now()];
    const isInGap = gaps.some(
      ({ from, to, foundMs }) => from <= key && (to === undefined || key < to) && nowMs - foundMs < GAPS.validMs,
    );
    if (isInGap) return undefined;
    const [value, next] = await this.#run(
      false,
      (it) => [it.get(key), it.getKey(IDBKeyRange.lowerBound(key))] as const,
    );
    if (next.result !== key && gaps.unshift({ from: key, to: next.result, foundMs: nowMs }) > GAPS.max) gaps.pop();
    return value.result;
  }

  async scan({ from, to, limit, reverse }: Scan): Promise<[string, Uint8Array][]> {
    if (from >= to || !limit) return [];
    const range = IDBKeyRange.bound(from, to, false, true);
    if (!reverse) {
      const [keys, values] = await this.#run(
        false,
        (it) => [it.getAllKeys(range, limit), it.getAll(range, limit)] as const,
      );
      return keys.result.map((key, at) => [key as string, values.result[at]]);
    }
    const rows: [string, Uint8Array][] = [];
    await this.#run(false, (table) => {
      const request = table.openCursor(range, "prev");
      request.onsuccess = () => {
        const cursor = request.result;
        if (cursor && rows.push([cursor.key as string, cursor.value]) < limit) cursor.continue();
      };
    });
    return rows;
  }

  async write(changes: Change[]): Promise<void> {
    // A new list, so that reads under way add nothing to it.
    this.#gaps = [];
    await this.#run(true, (table) => {
      for (const [key, value] of changes) {
        // A view would be stored with its whole buffer.
        if (value) table.put(value.slice(), key);
        else table.delete(key);
      }
    });
  }

  close(): void {
    this.#gaps = [];
    this.database.close();
  }

  #run<Result>(writes: boolean, work: (table: IDBObjectStore) => Result): Promise<Result> {
    return new Promise((resolve, reject) => {
      let result: Result;
      this.#waiting.push({ writes, work: (table) => (result = work(table)), resolve: () => resolve(result), reject });
      if (!this.#isRunning) void this.#drain();
    });
  }

  async #drain(): Promise<void> {
    this.#isRunning = true;
    while (this.#waiting.length) {
      // A cursor would see the writes that follow it in its transaction, so reads and writes do not share one.
      const other = this.#waiting.findIndex(({ writes }) => writes !== this.#waiting[0]?.writes);
      const jobs = this.#waiting.splice(0, other < 0 ? Infinity : other);
      try {
        await this.#transact(jobs);
        for (const job of jobs) job.resolve();
      } catch (error) {
        for (const job of jobs) job.reject(error);
      }
    }
    this.#isRunning = false;
  }

  #transact(jobs: Job[]): Promise<void> {
    const mode = jobs[0]?.writes ? "readwrite" : "readonly";
    const transaction = this.database.transaction(TABLE, mode, { durability: "strict" });
    const table = transaction.objectStore(TABLE);
    const fence = table.get(FENCE);
    fence.onsuccess = () => fence.result === this.fence || transaction.abort();
    try {
      for (const job of jobs) job.work(table);
    } catch (error) {
      transaction.abort();
      throw error;
    }
    return completion(transaction);
  }
}

function completion(transaction: IDBTransaction): Promise<void> {
  return new Promise((resolve, reject) => {
    transaction.oncomplete = () => resolve();
    transaction.onabort = () => reject(transaction.error ?? new Error(SUPERSEDED));
  });
}

function openDatabase(name: string): Promise<IDBDatabase> {
  return new Promise((resolve, reject) => {
    const request = indexedDB.open(name, 1);
    const fail = (why: unknown): void => {
      clearTimeout(late);
      request.onsuccess = () => request.result.close();
      reject(why);
    };
    const late = setTimeout(fail, OPEN_MS, new Error(`IndexedDB does not open within ${OPEN_MS} ms`));
    request.onupgradeneeded = () => request.result.createObjectStore(TABLE);
    request.onerror = () => fail(request.error);
    request.onsuccess = () => {
      clearTimeout(late);
      request.result.onversionchange = () => request.result.close();
      resolve(request.result);
    };
  });
}
