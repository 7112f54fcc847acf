// Texts of the user that outlive their tab, until sign-out. The page warns before it closes with one that is not stored.

import { read, using } from "../../../shared/storage.js";
import { accountKey, type Note } from "./account.js";

export interface LastingNote extends Note {
  /** Reports what other tabs write. A later listener replaces this one. */
  watch(listener: (text: string | undefined) => void): void;
}

const listeners = new Map<string, (text: string | undefined) => void>();
const unsaved = new Set<unknown>();

/** While anything is marked, closing the tab asks first. */
export function markUnsaved(what: unknown, isUnsaved: boolean): void {
  if (isUnsaved) unsaved.add(what);
  else unsaved.delete(what);
}

export function lastingNote(...names: string[]): LastingNote {
  const key = accountKey(...names);
  return {
    read: () => read("localStorage", key),
    write: (text) => {
      // An older version must not come back when the storage is too full for this one.
      const isStored = using("localStorage", (storage) => {
        if (text !== undefined) storage.setItem(key, text);
        return text !== undefined;
      });
      if (!isStored) using("localStorage", (storage) => storage.removeItem(key));
      markUnsaved(key, !!text && !isStored);
    },
    watch: (listener) => listeners.set(key, listener),
  };
}

addEventListener("storage", ({ key, newValue }) => listeners.get(key ?? "")?.(newValue ?? undefined));
addEventListener("beforeunload", (event) => unsaved.size && event.preventDefault());
