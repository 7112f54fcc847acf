// Reads JSON that somebody else has written.

import { isUrl } from "../link/link.js";

/** The members of a JSON object; none for anything else. */
export function members(json: string | Uint8Array | undefined): Record<string, unknown> {
  try {
    return Object(JSON.parse(json instanceof Uint8Array ? new TextDecoder().decode(json) : (json ?? "")));
  } catch {
    return {};
  }
}

export const textOf = (value: unknown): string => (typeof value === "string" ? value : "");

export const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : []);

/** Whether it is an absolute `http` or `https` address. */
export function isWebAddress(address: unknown): address is string {
  return typeof address === "string" && /^https?:\/\/[^\p{Cc} ]+$/iu.test(address) && isUrl(address);
}
