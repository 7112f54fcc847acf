// The cache's IndexedDB database. Jobs run in their order, and those that wait share one transaction.
//
// A job must await nothing but requests of its transaction, which would end otherwise.

const TABLES = ["conversations", "events", "values"] as const;
const OPEN_MS = 10_000;
const CLOSE_MS = 3_000;
const JOBS_PER_TRANSACTION = 100;
/** Further jobs fail. The cache then has a gap, which a catch-up closes. */
const MAX_WAITING = 5_000;

export type Tables = Record<(typeof TABLES)[number], IDBObjectStore>;

interface Job {
  work(tables: Tables): Promise<unknown>;
  resolve(result: unknown): void;
  reject(error: unknown): void;
}

export function result<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

/** If a frozen tab has the database open, the deletion finishes when that tab wakes or closes. */
export function deleteDatabase(name: string): Promise<void> {
  return new Promise((resolve, reject) => {
    if (!("indexedDB" in globalThis)) return resolve();
    const request = indexedDB.deleteDatabase(name);
    request.onsuccess = request.onblocked = () => resolve();
    request.onerror = () => reject(request.error);
  });
}

export class Database {
  #database: Promise<IDBDatabase> | undefined;
  readonly #waiting: Job[] = [];
  #running: Promise<void> | undefined;
  #isClosed = false;

  constructor(private readonly name: string) {}

  /** Resolves after the commit. A job that throws undoes the others of its transaction, and they all reject. */
  run<T>(work: (tables: Tables) => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw new Error("the cache is closed");
      if (this.#waiting.length >= MAX_WAITING) throw new DOMException("IndexedDB is too slow", "TimeoutError");
      this.#waiting.push({ work, resolve, reject });
      this.#running ??= this.#drain();
    });
  }

  /** Finishes the jobs that wait, unless the transaction of a frozen tab holds them up. */
  async close(): Promise<void> {
    this.#isClosed = true;
    let late: ReturnType<typeof setTimeout> | undefined;
    await Promise.race([this.#running, new Promise((resolve) => (late = setTimeout(resolve, CLOSE_MS)))]);
    clearTimeout(late);
    for (const job of this.#waiting.splice(0)) job.reject(new Error("the cache is closed"));
    this.#disconnect();
  }

  async #drain(): Promise<void> {
    // Collects the jobs of this turn.
    await undefined;
    while (this.#waiting.length) {
      const jobs = this.#waiting.splice(0, JOBS_PER_TRANSACTION);
      try {
        const results = await this.#transact(jobs);
        for (const [at, job] of jobs.entries()) job.resolve(results[at]);
      } catch (error) {
        for (const job of jobs) job.reject(error);
      }
    }
    this.#running = undefined;
  }

  async #transact(jobs: Job[]): Promise<unknown[]> {
    this.#database ??= this.#open();
    const transaction = (await this.#database).transaction(TABLES, "readwrite");
    const tables = Object.fromEntries(TABLES.map((name) => [name, transaction.objectStore(name)])) as Tables;
    const committed = new Promise((resolve) => {
      transaction.oncomplete = () => resolve(true);
      transaction.onabort = () => resolve(false);
    });
    const results: unknown[] = [];
    try {
      for (const job of jobs) results.push(await job.work(tables));
    } catch (error) {
      if (transaction.error) throw transaction.error;
      transaction.abort();
      throw error;
    }
    if (!(await committed)) throw transaction.error;
    return results;
  }

  #disconnect(): void {
    this.#database?.then((database) => database.close()).catch(() => {});
    this.#database = undefined;
  }

  #open(): Promise<IDBDatabase> {
    const request = indexedDB.open(this.name, 1);
    request.onupgradeneeded = () => {
      for (const name of TABLES) request.result.createObjectStore(name);
    };
    return new Promise((resolve, reject) => {
      const fail = (error: unknown): void => {
        clearTimeout(late);
        this.#database = undefined;
        request.onsuccess = () => request.result.close();
        reject(error);
      };
      const late = setTimeout(fail, OPEN_MS, new DOMException("IndexedDB does not open", "TimeoutError"));
      request.onerror = () => fail(request.error);
      request.onsuccess = () => {
        clearTimeout(late);
        // The site's data was cleared. The next job opens an empty database.
        request.result.onclose = request.result.onversionchange = () => this.#disconnect();
        resolve(request.result);
      };
    });
  }
}
