// The console's part of the browser's storage. Without that, the console works until it is reloaded.

import { type Area, read, using } from "../../shared/storage.js";

const PREFIX = "stentor.console.";

export function recall(area: Area, name: string): string {
  return read(area, PREFIX + name) ?? "";
}

/** An empty value removes it. */
export function keep(area: Area, name: string, value: string): void {
  using(area, (storage) => (value ? storage.setItem(PREFIX + name, value) : storage.removeItem(PREFIX + name)));
}
