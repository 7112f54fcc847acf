// What a page keeps in the browser.

export type Area = "localStorage" | "sessionStorage";

/** A browser that blocks storage throws. Then nothing is remembered. */
export function using<T>(area: Area, work: (storage: Storage) => T): T | undefined {
  try {
    return work(window[area]);
  } catch {
    return undefined;
  }
}

export function read(area: Area, key: string): string | undefined {
  return using(area, (storage) => storage.getItem(key)) ?? undefined;
}

/** `undefined` removes the key. */
export function write(area: Area, key: string, value: string | undefined): void {
  using(area, (storage) => (value === undefined ? storage.removeItem(key) : storage.setItem(key, value)));
}

/** A value that was written as JSON. */
export function readJson<T>(area: Area, key: string): T | undefined {
  return using(area, (storage) => JSON.parse(storage.getItem(key) ?? "null") as T | null) ?? undefined;
}

export function keysFrom(area: Area, prefix: string): string[] {
  return using(area, Object.keys)?.filter((key) => key.startsWith(prefix)) ?? [];
}
