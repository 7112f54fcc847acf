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
