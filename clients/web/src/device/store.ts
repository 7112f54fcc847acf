// Where a device keeps what must outlive a page.

/** Values by key, for one device. */
export interface Store<Value = string> {
  load(): Promise<Map<string, Value>>;
  /** Writes all changes or none; `undefined` removes a key. Calls take effect in their order. `flushes`: they must survive a power loss. */
  save(changes: Map<string, Value | undefined>, flushes?: boolean): Promise<void>;
  close?(): void;
}

export async function empty<Value>(store: Store<Value>): Promise<void> {
  await store.save(new Map([...(await store.load()).keys()].map((key) => [key, undefined])));
  store.close?.();
}

/** Lasts as long as the object. */
export class MemoryStore implements Store {
  readonly #values = new Map<string, string>();

  async load(): Promise<Map<string, string>> {
    return new Map(this.#values);
  }

  async save(changes: Map<string, string | undefined>): Promise<void> {
    for (const [key, value] of changes) {
      if (value === undefined) this.#values.delete(key);
      else this.#values.set(key, value);
    }
  }
}

const TABLE = "state";
const OPEN_MS = 10_000;

export class IndexedDbStore<Value = string> implements Store<Value> {
  #database: Promise<IDBDatabase> | undefined;

  constructor(private readonly name: string) {}

  async load(): Promise<Map<string, Value>> {
    const [keys, values] = await this.#transact(
      "readonly",
      false,
      (table) => [table.getAllKeys(), table.getAll()] as const,
    );
    return new Map(keys.result.map((key, at) => [String(key), values.result[at]]));
  }

  save(changes: Map<string, Value | undefined>, flushes?: boolean): Promise<void> {
    return this.#transact("readwrite", flushes, (table) => {
      for (const [key, value] of changes) {
        if (value === undefined) table.delete(key);
        else table.put(value, key);
      }
    });
  }

  close(): void {
    this.#database?.then((database) => database.close()).catch(() => {});
    this.#database = undefined;
  }

  async #transact<T>(
    mode: IDBTransactionMode,
    flushes: boolean | undefined,
    work: (table: IDBObjectStore) => T,
  ): Promise<T> {
    this.#database ??= this.#open();
    const transaction = (await this.#database).transaction(TABLE, mode, { durability: flushes ? "strict" : "default" });
    const result = work(transaction.objectStore(TABLE));
    // Without waiting for the page to hear of each request: it may be closing.
    transaction.commit();
    return new Promise((resolve, reject) => {
      transaction.oncomplete = () => resolve(result);
      transaction.onabort = () => reject(transaction.error);
    });
  }

  #open(): Promise<IDBDatabase> {
    return new Promise((resolve, reject) => {
      const request = indexedDB.open(this.name, 1);
      request.onupgradeneeded = () => request.result.createObjectStore(TABLE);
      const fail = (why: unknown): void => {
        clearTimeout(late);
        this.#database = undefined;
        request.onsuccess = () => request.result.close();
        reject(why);
      };
      const late = setTimeout(fail, OPEN_MS, new Error(`IndexedDB does not open within ${OPEN_MS} ms`));
      request.onerror = () => fail(request.error);
      request.onsuccess = () => {
        clearTimeout(late);
        // The user has cleared the site's data, or the browser has closed it: the next call opens it again.
        request.result.onclose = request.result.onversionchange = () => this.close();
        resolve(request.result);
      };
    });
  }
}
