// Who is signed in. A token lives as long as its tab. A sign-in at the provider is shared by all tabs, which renew it together.

import { signal } from "@preact/signals";
import { CallError, claimsOf, redeem, storageKey } from "../../shared/gateway.js";
import {
  askAgainNextTime,
  type Callback,
  type Fault,
  finishSignIn,
  type Grant,
  ProviderError,
} from "../../shared/oidc.js";
import { Renewal } from "../../shared/renewal.js";
import { endSession, isSignedOut, owe, progress, unexpired } from "../../shared/sign-out.js";
import { read, readJson, write } from "../../shared/storage.js";
import type { Failure } from "./failure.js";
import { type Identity, identify } from "./token.js";

const TOKEN = storageKey("console.token");
/** Tokens that this tab had before. Their links are still in the browser's history. */
const EARLIER = storageKey("console.earlier");
const GRANT = storageKey("console.grant");

const BAD_TOKENS = new Map([
  ["ADMIN_ONLY", "This is a user's token. The console needs an admin token."],
  ["TOKEN_EXPIRED", "The token has expired. Sign in with a new one."],
  ["TOKEN_REVOKED", "The token was revoked. Sign in with a new one."],
  ["UNAUTHENTICATED", "This cluster does not accept the token."],
  ["WRONG_APP", "The token is for another app than the key that signed it."],
]);
const NO_ADMIN =
  "The provider has signed you in, but your account is not an administrator's. The console needs a token with the app's " +
  "admin claim. Ask for that role, or sign in with another account.";
const FAULTS: Record<Fault, string> = {
  refused: "The sign-in provider has refused:",
  unreachable: "The sign-in provider cannot be reached, or does not allow this site:",
  stale: "This sign-in was started in another tab, or was already used. Try again.",
  opaque: 'The access token of the provider is not a JWT. Change that there, or set token = "id" at the gateway.',
  invalid: "The sign-in provider's response cannot be used:",
};

export const identity = signal<Identity | undefined>(undefined);
/** Why the last token was given up. */
export const rejection = signal<Failure | undefined>();
/** A code is being exchanged. */
export const isArriving = signal(false);

let renewal: Renewal | undefined;

function become(token: string | undefined, isOfProvider = false): void {
  renewal?.stop();
  renewal = isOfProvider ? new Renewal(GRANT) : undefined;
  identity.value = identify(token ?? "");
  write("sessionStorage", TOKEN, isOfProvider ? undefined : identity.peek()?.token);
  if (identity.peek()) [rejection.value, progress.value] = [undefined, undefined];
}

/** Takes up the session that the browser has, if any. */
export function resume(): void {
  const [token, grant] = [read("sessionStorage", TOKEN), readJson<Grant>("localStorage", GRANT)];
  if (token && !isSignedOut(token)) become(token);
  else become(grant?.token, !!grant);
}

export function signIn(given: string): void {
  const [token, before] = [given.trim(), read("sessionStorage", TOKEN)];
  if (before && before !== token) write("sessionStorage", EARLIER, JSON.stringify(unexpired([...earlier(), before])));
  if (isSignedOut(token)) giveUp({ message: "You have signed out with this token. Sign in with a new one." });
  else if (identify(token)) become(token);
  else giveUp({ message: "This is not a token. A token has three parts, separated by dots." });
}

function earlier(): string[] {
  return readJson("sessionStorage", EARLIER) ?? [];
}

export function failureOfSignIn(error: unknown): Failure {
  if (error instanceof ProviderError) return { message: `${FAULTS[error.fault]} ${error.message}`.trim() };
  if (!(error instanceof CallError)) return { message: String(error) };
  const isUsed = error.reason === "UNKNOWN_CODE";
  const message = "This link has expired or was already used. Print a new one with: stentor token --admin --link";
  return { reason: error.reason, message: isUsed ? message : `The link cannot be used now: ${error.message}.` };
}

/** Exchanges the code of a link, or that of the provider's callback. */
export async function arrive(code: string | Callback): Promise<void> {
  isArriving.value = true;
  try {
    if (typeof code === "string") return signIn(await redeem(code));
    const { grant } = await finishSignIn("console", code);
    write("localStorage", GRANT, JSON.stringify(grant));
    become(grant.token, true);
  } catch (error) {
    // Somebody who is still signed in stays so.
    if (!identity.peek()) rejection.value = failureOfSignIn(error);
  } finally {
    isArriving.value = false;
  }
}

/** The token for a call. */
export async function bearer(): Promise<string | undefined> {
  try {
    return renewal ? await renewal.token() : identity.peek()?.token;
  } catch (error) {
    if (error instanceof ProviderError && error.fault === "refused")
      giveUp({ message: "Your session has ended. Sign in again." });
    throw new Error(failureOfSignIn(error).message);
  }
}

/** What the page calls the person. */
export function nameOf(me: Identity): string {
  const { name, preferred_username: username } = claimsOf(renewal?.grant?.idToken ?? "");
  return String(name ?? username ?? me.user);
}

function giveUp(why?: Failure): void {
  if (renewal) write("localStorage", GRANT, undefined);
  become(undefined);
  rejection.value = why;
}

/** Revokes the tab's tokens, and ends the session at the provider. */
export function signOut(): Promise<void> {
  const grant = renewal?.grant;
  owe(earlier().concat(identity.peek()?.token ?? []), grant);
  write("sessionStorage", EARLIER, undefined);
  giveUp();
  history.replaceState(null, "", location.pathname);
  return endSession("console", grant);
}

/** Gives the token up if the cluster's status was refused because of it. */
export function judgeToken({ reason = "", message: cause }: Failure): void {
  const message = BAD_TOKENS.get(reason);
  if (!message) return;
  if (!renewal) {
    giveUp({ reason, message });
  } else if (reason === "TOKEN_EXPIRED" || reason === "TOKEN_REVOKED") {
    renewal.refused();
  } else {
    askAgainNextTime();
    giveUp({
      reason,
      message: reason === "ADMIN_ONLY" ? NO_ADMIN : `This cluster refuses the provider's token: ${cause}.`,
    });
  }
}

// Another tab has signed out.
addEventListener("storage", () => {
  const token = identity.peek()?.token;
  if (token && (renewal ? !renewal.grant : isSignedOut(token))) become(undefined);
});
