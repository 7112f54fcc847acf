// Reads a token's claims, without verifying them.

import { base64Decode } from "@bufbuild/protobuf/wire";

/** Empty for a text that is no JWT. */
export function claimsOf(token: string): Record<string, unknown> {
  try {
    return Object(JSON.parse(new TextDecoder().decode(base64Decode(token.split(".")[1] ?? ""))));
  } catch {
    return {};
  }
}

/** In ms since 1970; NaN if the token does not say. */
export function expiryOf(token: string): number {
  return Number(claimsOf(token).exp) * 1_000;
}
