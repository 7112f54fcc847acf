// Texts of the user that outlive their tab, until sign-out. The page warns before it closes with one that is not stored.

import { keysFrom, read, using } from "../../../shared/storage.js";
import { accountKey, currentAccount, keyIn, type Note } from "./account.js";

export interface LastingNote extends Note {
  /** Reports what other tabs write. A later listener replaces this one. */
  watch(listener: (text: string | undefined) => void): void;
}

const listeners = new Map<string, (text: string | undefined) => void>();
const unsaved = new Set<unknown>();
/** Releases the lock by which other tabs see that this one has something unsaved. */
let release: (() => void) | undefined;

/** While anything is marked, closing the tab asks first, and so does a sign-out in any tab. */
export function markUnsaved(what: unknown, isUnsaved: boolean): void {
  if (isUnsaved) unsaved.add(what);
  else unsaved.delete(what);
  if (!unsaved.size) {
    release?.();
    release = undefined;
  } else if (!release) {
    const saved = new Promise<void>((resolve) => (release = resolve));
    navigator.locks?.request(accountKey("unsaved"), { mode: "shared" }, () => saved).catch(() => {});
  }
}

export async function hasUnsaved(account: string): Promise<boolean> {
  const locks = await navigator.locks?.query().catch(() => undefined);
  return unsaved.size > 0 || !!locks?.held?.some(({ name }) => name === keyIn(account, "unsaved"));
}

/** Whether an account has a text in a note whose first name is `kind`. */
export function hasNote(account: string, kind: string): boolean {
  return keysFrom("localStorage", prefixOf(account, kind)).some((key) => read("localStorage", key));
}

const prefixOf = (account: string, kind: string): string => `${keyIn(account, kind).slice(0, -1)},`;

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

function namesAfter(kind: string, key: string): string[] | undefined {
  const start = prefixOf(currentAccount(), kind);
  return key.startsWith(start) ? JSON.parse(`[${key.slice(start.length)}`) : undefined;
}

/** Reports the further names of each note whose first name is `kind`: now, and when another tab writes or removes one. */
export function watchNotes(kind: string, listener: (names: string[]) => void): () => void {
  const report = (key: string): void => {
    const names = namesAfter(kind, key);
    if (names) listener(names);
  };
  const onStorage = ({ key }: StorageEvent): void => report(key ?? "");
  for (const key of keysFrom("localStorage", "")) report(key);
  addEventListener("storage", onStorage);
  return () => removeEventListener("storage", onStorage);
}

addEventListener("storage", ({ key, newValue }) => listeners.get(key ?? "")?.(newValue ?? undefined));
addEventListener("beforeunload", (event) => unsaved.size && event.preventDefault());
