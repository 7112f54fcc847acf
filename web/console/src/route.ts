// Which view the address names: `#/conversations/ID/SEQ`.

import { signal } from "@preact/signals";
import { takeFragment } from "../../shared/address.js";
import { arrive, signIn } from "./session.js";

export const route = signal<string[]>([]);

export function href(...parts: (string | number | bigint)[]): string {
  return `#/${parts.map((part) => encodeURIComponent(String(part))).join("/")}`;
}

export function followAddress(): void {
  const link = location.hash.startsWith("#/") ? new URLSearchParams() : takeFragment();
  const [token, code] = [link.get("token"), link.get("code")];
  if (token !== null) signIn(token);
  else if (code !== null) void arrive(code);
  try {
    route.value = location.hash.split("/").slice(1).map(decodeURIComponent);
  } catch {
    route.value = [];
  }
}
