// What the browser remembers of its users. Each tab stays with its own user, and a new tab takes the last one.

import { effect, type Signal, signal } from "@preact/signals";
import { type Identity, identityOf } from "@stentor/client";
import { read, using } from "../../../shared/storage.js";

const ACCOUNT = "stentor.account";
const TOKEN = "stentor.token.";
const NOTE = "stentor.note.";
const DATA = "stentor.data.";
const DEVICE = "stentor.device";

/** This browser's name, for tokens that name no device. */
export const browserDevice: string = read("localStorage", DEVICE) ?? `web-${crypto.randomUUID()}`;
using("localStorage", (storage) => storage.setItem(DEVICE, browserDevice));

function keyOf(token: string): string {
  return TOKEN + JSON.stringify(Object.values(identityOf(token, browserDevice)));
}

/** Makes its user this tab's. One that no gateway has taken yet replaces no other. Throws for what is no token of a device. */
export function keepToken(token: string, isGood: boolean): Identity {
  const key = keyOf(token);
  if (isGood || !read("localStorage", key)) using("localStorage", (storage) => storage.setItem(key, token));
  if (isGood) using("localStorage", (storage) => storage.setItem(ACCOUNT, key));
  using("sessionStorage", (storage) => storage.setItem(ACCOUNT, key));
  return identityOf(token, browserDevice);
}

export function keptToken(): string | undefined {
  const own = read("sessionStorage", ACCOUNT);
  // A user who is still signed in must be seen, or nobody could sign them out.
  const all = using("localStorage", Object.keys)?.filter((key) => key.startsWith(TOKEN)) ?? [];
  return (own ? [own] : [read("localStorage", ACCOUNT) ?? "", ...all])
    .map((key) => read("localStorage", key))
    .find(Boolean);
}

export function forgetToken(token: string): void {
  if (read("localStorage", keyOf(token)) === token)
    using("localStorage", (storage) => storage.removeItem(keyOf(token)));
}

/** A text of this tab's user that outlives a reload. */
export interface Note {
  read(): string | undefined;
  write(text: string | undefined): void;
}

export function note(...names: string[]): Note {
  const key = NOTE + JSON.stringify([read("sessionStorage", ACCOUNT), ...names]);
  return {
    read: () => read("sessionStorage", key),
    write: (text) =>
      using("sessionStorage", (storage) => (text === undefined ? storage.removeItem(key) : storage.setItem(key, text))),
  };
}

function dataPrefix(): string {
  return `${DATA}${JSON.stringify(read("sessionStorage", ACCOUNT) ?? "")}.`;
}

/** A `localStorage` key of this tab's account. Call it after sign-in, not at import. Sign-out removes all such keys. */
export function accountKey(...names: string[]): string {
  return dataPrefix() + JSON.stringify(names);
}

/** Of this tab's user: the token, all data and all notes. */
export function forgetUser(): void {
  using("localStorage", (storage) => {
    for (const key of Object.keys(storage)) if (key.startsWith(dataPrefix())) storage.removeItem(key);
  });
  using("localStorage", (storage) => storage.removeItem(read("sessionStorage", ACCOUNT) ?? ""));
  using("sessionStorage", (storage) => {
    for (const key of Object.keys(storage)) if (key.startsWith(NOTE)) storage.removeItem(key);
  });
}

/** A choice that all tabs share. */
function setting(key: string, usual: string): Signal<string> {
  const value = signal(read("localStorage", key) ?? usual);
  value.subscribe((chosen) => using("localStorage", (storage) => storage.setItem(key, chosen)));
  addEventListener("storage", (event) => {
    if (event.key === key) value.value = event.newValue ?? usual;
  });
  return value;
}

export const theme: Signal<string> = setting("stentor.theme", "system");
export const notifications: Signal<string> = setting("stentor.notifications", "on");

effect(() => document.documentElement.setAttribute("data-theme", theme.value));
