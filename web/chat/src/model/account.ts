// What the browser remembers of its users. Each tab stays with its own user, and a new tab takes the last one.

import { effect, type Signal, signal } from "@preact/signals";
import { type Identity, identityOf } from "@stentor/client";

type Area = "localStorage" | "sessionStorage";
const ACCOUNT = "stentor.account";

/** A browser that blocks storage throws. Then nothing is remembered. */
function using<T>(area: Area, work: (storage: Storage) => T): T | undefined {
  try {
    return work(window[area]);
  } catch {
    return undefined;
  }
}

function read(area: Area, key: string): string | undefined {
  return using(area, (storage) => storage.getItem(key)) ?? undefined;
}

function keyOf(token: string): string {
  return `stentor.token.${JSON.stringify(Object.values(identityOf(token)))}`;
}

/** Throws for what is no token of a device. */
export function keepToken(token: string): Identity {
  const key = keyOf(token);
  using("localStorage", (storage) => storage.setItem(key, token));
  for (const area of ["localStorage", "sessionStorage"] as const)
    using(area, (storage) => storage.setItem(ACCOUNT, key));
  return identityOf(token);
}

export function keptToken(): string | undefined {
  return read("localStorage", read("sessionStorage", ACCOUNT) ?? read("localStorage", ACCOUNT) ?? "");
}

export function forgetToken(token: string): void {
  if (read("localStorage", keyOf(token)) === token)
    using("localStorage", (storage) => storage.removeItem(keyOf(token)));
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
