// Ends sessions at the cluster and at the provider. A token stays in the browser only until its revocation has arrived.

import { signal } from "@preact/signals";
import { CallError, call, claimsOf, GATEWAY, storageKey } from "./gateway.js";
import { askAgainNextTime, type Grant, logoutAddress, type Page, ProviderError, revokeRefreshToken } from "./oidc.js";
import { keysFrom, readJson, write } from "./storage.js";

/** A token of the cluster, or with `clientId` a refresh token of the provider. */
interface Debt {
  token: string;
  clientId?: string;
}

/** `waiting`: a server cannot be reached, and the page keeps trying. `refused`: the token stays valid until it expires. */
export type Progress = { state: "working" | "waiting" | "done" } | { state: "refused"; cause: string };

const OWED = storageKey("revoking.");
const AGAIN_MS = 5_000;
/** After these refusals the token opens nothing, or nothing but public conversations. */
const HARMLESS = ["TOKEN_REVOKED", "TOKEN_EXPIRED", "UNAUTHENTICATED", "WRONG_APP", "GUEST_READ_ONLY"];

/** Of the last sign-out in this browser, if this page knows of one. */
export const progress = signal<Progress | undefined>(undefined);

/** For a browser that blocks storage. */
const own = new Map<string, Debt>();
let timer: ReturnType<typeof setTimeout> | undefined;

function debts(): Map<string, Debt> {
  const stored = keysFrom("localStorage", OWED).map((key) => [key, readJson<Debt>("localStorage", key)] as const);
  return new Map([...own, ...stored.flatMap(([key, debt]) => (debt ? [[key, debt] as const] : []))]);
}

/** Whether the person has signed out with this token, and the cluster has not heard of it yet. */
export function isSignedOut(token: string): boolean {
  return [...debts().values()].some((debt) => debt.token === token);
}

/** Notes what must be revoked. It survives the page, so that closing the tab at once loses nothing. */
export function owe(tokens: string[], grant?: Grant): void {
  // The cluster may accept the ID token too, and the provider's logout puts it into the browser's history.
  const named = [...tokens, grant?.token, grant?.previous, grant?.idToken].filter((token) => token !== undefined);
  const all: Debt[] = [...new Set(named)].map((token) => ({ token }));
  if (grant?.refreshToken) all.push({ token: grant.refreshToken, clientId: grant.clientId });
  if (grant) askAgainNextTime();
  for (const debt of all) {
    const key = OWED + crypto.randomUUID();
    own.set(key, debt);
    write("localStorage", key, JSON.stringify(debt));
  }
  progress.value = { state: "working" };
}

/** True: it is settled. A text: it was refused for good. False: try again. */
async function revoke({ token, clientId }: Debt): Promise<boolean | string> {
  try {
    await (clientId ? revokeRefreshToken(clientId, token) : call("Users/SignOut", { token }, token));
    return true;
  } catch (error) {
    if (error instanceof ProviderError) return error.fault !== "unreachable" && error.message;
    // A token that has expired must not stay in the browser for ever.
    if (!(error instanceof CallError) || error.retryable) return !clientId && !unexpired([token]).length;
    return HARMLESS.includes(error.reason) || error.message;
  }
}

/** Revokes what is owed, also by earlier pages, and goes on trying while a server cannot be reached. */
export async function settle(): Promise<void> {
  clearTimeout(timer);
  const owed = [...debts()];
  // Removing the data of an ended session owes no token, and must finish too.
  if (!owed.length && !["working", "waiting"].includes(progress.peek()?.state ?? "")) return;
  const results = await Promise.all(
    owed.map(async ([key, debt]) => {
      const result = await revoke(debt);
      if (result !== false) own.delete(key);
      if (result !== false) write("localStorage", key, undefined);
      return result;
    }),
  );
  const cause = results.find((result) => typeof result === "string");
  const isWaiting = results.includes(false);
  if (isWaiting) timer = setTimeout(settle, AGAIN_MS);
  // Empties the browser's HTTP cache, which may hold pictures of the account.
  else await fetch(new URL("signed-out", GATEWAY), { signal: AbortSignal.timeout(3_000) }).catch(() => {});
  progress.value = cause === undefined ? { state: isWaiting ? "waiting" : "done" } : { state: "refused", cause };
}

/** Revokes what is owed, and then leaves the page to end the provider's own session. */
export async function endSession(page: Page, grant?: Grant): Promise<void> {
  await settle();
  // Any other outcome must stay on the screen.
  if (!grant || progress.peek()?.state !== "done") return;
  const address = await logoutAddress(page, grant).catch(() => undefined);
  if (address) location.replace(address);
}

/** The tokens that have not expired, with a margin for a clock that is ahead. */
export function unexpired(tokens: string[]): string[] {
  return tokens.filter((token) => Number(claimsOf(token).exp) * 1_000 > Date.now() - 3_600_000);
}

globalThis.addEventListener?.("online", () => void settle());
