// Who is signed in. The token lives as long as the tab.

import { signal } from "@preact/signals";
import type { Failure } from "./failure.js";
import { keep, recall } from "./stored.js";
import { type Identity, identify } from "./token.js";

const BAD_TOKENS = new Map([
  ["ADMIN_ONLY", "This is a user's token. The console needs an admin token."],
  ["TOKEN_EXPIRED", "The token has expired. Sign in with a new one."],
  ["TOKEN_REVOKED", "The token was revoked. Sign in with a new one."],
  ["UNAUTHENTICATED", "This cluster does not accept the token."],
  ["WRONG_APP", "The token is for another app than the key that signed it."],
]);

export const identity = signal<Identity | undefined>(identify(recall("sessionStorage", "token")));
/** Why the last token was given up. */
export const rejection = signal<Failure | undefined>();

export function signIn(token: string): void {
  const found = identify(token.trim());
  keep("sessionStorage", "token", found?.token ?? "");
  rejection.value = found ? undefined : { message: "This is not a token. A token has three parts, separated by dots." };
  identity.value = found;
}

export function signOut(why?: Failure): void {
  keep("sessionStorage", "token", "");
  rejection.value = why;
  identity.value = undefined;
}

/** Signs out if the cluster's status was refused because of the token. */
export function judgeToken({ reason = "" }: Failure): void {
  const message = BAD_TOKENS.get(reason);
  if (message) signOut({ reason, message });
}
