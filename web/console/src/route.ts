// Which view the address names: `#/conversations/ID/SEQ`.

import { signal } from "@preact/signals";
import { takeFragment } from "../../shared/address.js";
import { signIn } from "./session.js";

export const route = signal<string[]>([]);

export function href(...parts: (string | number | bigint)[]): string {
  return `#/${parts.map((part) => encodeURIComponent(String(part))).join("/")}`;
}

export function followAddress(): void {
  const token = location.hash.startsWith("#/") ? null : takeFragment().get("token");
  if (token !== null) signIn(token);
  try {
    route.value = location.hash.split("/").slice(1).map(decodeURIComponent);
  } catch {
    route.value = [];
  }
}
