// What the browser remembers of its users. Each tab stays with its own user, and a new tab takes the last one.

import { effect, type Signal, signal } from "@preact/signals";
import { type Identity, identityOf } from "@stentor/client";
import { storageKey } from "../../../shared/gateway.js";
import { unexpired } from "../../../shared/sign-out.js";
import { keysFrom, read, readJson, write } from "../../../shared/storage.js";

const ACCOUNT = storageKey("account");
const TOKEN = storageKey("token.");
const NOTE = storageKey("note.");
const DATA = storageKey("data.");
const DEVICE = storageKey("device");
/** Replaced tokens of one account that are kept for its sign-out. */
const MAX_EARLIER = 50;

/** This browser's name, for tokens that name no device. */
export const browserDevice: string = read("localStorage", DEVICE) ?? `web-${crypto.randomUUID()}`;
write("localStorage", DEVICE, browserDevice);

/** An account is named by the key of its token. */
function keyOf(token: string): string {
  return TOKEN + JSON.stringify(Object.values(identityOf(token, browserDevice)));
}

/** This tab's account. It stays when its token ends, so that unsent messages and drafts wait for the next sign-in. */
export function currentAccount(): string {
  return read("sessionStorage", ACCOUNT) ?? "";
}

/** Whether the tokens of this tab's account do. */
export function tokenNamesDevice(): boolean {
  return namesOf(currentAccount())[2] !== browserDevice;
}

function dataPrefix(account: string): string {
  return `${DATA}${JSON.stringify(account)}.`;
}

/** A `localStorage` key of this tab's account. Call it after sign-in, not at import. Sign-out removes all such keys. */
export function accountKey(...names: string[]): string {
  return keyIn(currentAccount(), ...names);
}

export function keyIn(account: string, ...names: string[]): string {
  return dataPrefix(account) + JSON.stringify(names);
}

/** The app, the user and the device, as the account's token names them. */
function namesOf(account: string): string[] {
  return account.startsWith(TOKEN) ? JSON.parse(account.slice(TOKEN.length)) : [];
}

/** The name of the SDK's database. Its layers add to it. */
export function databaseOf(account: string): string {
  return `stentor/${namesOf(account).map(encodeURIComponent).join("/")}`;
}

/** This tab's account, and the user's others in this browser, also those whose token has ended. Each device is an account. */
export function accountsOfUser(): string[] {
  const withData = keysFrom("localStorage", DATA).map((key) => /^"(?:[^"\\]|\\.)*"/.exec(key.slice(DATA.length))?.[0]);
  const all = [...keysFrom("localStorage", TOKEN), ...withData.map((name): string => JSON.parse(name ?? '""'))];
  // The tokens of two issuers name one user differently.
  const owners = (account: string): (string | undefined)[] => [
    JSON.stringify(namesOf(account).slice(0, 2)),
    read("localStorage", keyIn(account, "owner")),
  ];
  const own = owners(currentAccount()).filter(Boolean);
  const others = all.filter((account) => account && owners(account).some((owner) => own.includes(owner)));
  return [...new Set([currentAccount(), ...others])];
}

/** Makes its user this tab's. One that no gateway has taken yet replaces no other. Throws for what is no token of a device. */
export function keepToken(token: string, isGood: boolean): Identity {
  const key = keyOf(token);
  const before = read("localStorage", key);
  write("sessionStorage", ACCOUNT, key);
  if (isGood || !before) write("localStorage", key, token);
  if (isGood) write("localStorage", ACCOUNT, key);
  // The link that brought the earlier token is still in the browser's history.
  if (isGood && before && before !== token) {
    const earlier = unexpired(keptTokens().concat(before)).filter((other) => other !== token);
    write("localStorage", accountKey("tokens"), JSON.stringify([...new Set(earlier)].slice(-MAX_EARLIER)));
  }
  return identityOf(token, browserDevice);
}

export function keptToken(): string | undefined {
  const own = currentAccount();
  // A user who is still signed in must be seen, or nobody could sign them out.
  return (own ? [own] : [read("localStorage", ACCOUNT) ?? "", ...keysFrom("localStorage", TOKEN)])
    .map((key) => read("localStorage", key))
    .find(Boolean);
}

/** All tokens with which an account has signed in here. */
export function keptTokens(account: string = currentAccount()): string[] {
  const earlier = readJson<string[]>("localStorage", keyIn(account, "tokens")) ?? [];
  return earlier.concat(read("localStorage", account) ?? []);
}

export function forgetToken(token: string): void {
  if (read("localStorage", keyOf(token)) === token) write("localStorage", keyOf(token), undefined);
}

/** The user of this tab's account, once a gateway has verified it. An app may take it from another claim than `sub`. */
export function verifiedUser(): string | undefined {
  return read("localStorage", accountKey("user"));
}

export function keepVerifiedUser({ app, user }: Identity): void {
  write("localStorage", accountKey("owner"), JSON.stringify([app, user]));
  write("localStorage", accountKey("user"), user);
}

/** For a tab without a token: takes over an account whose session has ended and whose data is still here. */
export function adoptLeftovers(): void {
  if (currentAccount() && !verifiedUser()) forgetInTab(currentAccount());
  if (!currentAccount()) write("sessionStorage", ACCOUNT, read("localStorage", ACCOUNT));
}

/** A text of this tab's user that outlives a reload. */
export interface Note {
  read(): string | undefined;
  write(text: string | undefined): void;
}

export function note(...names: string[]): Note {
  const key = NOTE + JSON.stringify([currentAccount(), ...names]);
  return { read: () => read("sessionStorage", key), write: (text) => write("sessionStorage", key, text) };
}

function forgetInTab(account: string): void {
  for (const key of keysFrom("sessionStorage", `${NOTE}[${JSON.stringify(account)}`))
    write("sessionStorage", key, undefined);
  if (currentAccount() === account) write("sessionStorage", ACCOUNT, undefined);
}

export function hasToken(account: string): boolean {
  return read("localStorage", account) !== undefined;
}

/** Removes an account's tokens, data, notes and the SDK's databases. */
export function forgetAccount(account: string): void {
  // The empty name has what was written after the tab had lost its account.
  for (const name of [account, ""]) {
    for (const key of keysFrom("localStorage", dataPrefix(name))) write("localStorage", key, undefined);
    forgetInTab(name);
  }
  if (!account.startsWith(TOKEN)) return;
  write("localStorage", account, undefined);
  if (read("localStorage", ACCOUNT) === account) write("localStorage", ACCOUNT, undefined);
  const database = databaseOf(account);
  for (const layer of ["", "/offline", "/uploads", "/encryption"])
    globalThis.indexedDB?.deleteDatabase(database + layer);
  // Listing finds those of other layers too, but takes longer than a page that is closing has.
  const dropLayers = (all: IDBDatabaseInfo[]): void => {
    for (const { name } of all) if (name?.startsWith(`${database}/`)) indexedDB.deleteDatabase(name);
  };
  globalThis.indexedDB?.databases().then(dropLayers, () => {});
}

/** A choice that all tabs share. */
function setting(key: string, usual: string): Signal<string> {
  const value = signal(read("localStorage", key) ?? usual);
  value.subscribe((chosen) => write("localStorage", key, chosen));
  addEventListener("storage", (event) => {
    if (event.key === key) value.value = event.newValue ?? usual;
  });
  return value;
}

export const theme: Signal<string> = setting("stentor.theme", "system");
export const notifications: Signal<string> = setting("stentor.notifications", "on");
export const sound: Signal<string> = setting("stentor.sound", "on");
export const relayCalls: Signal<string> = setting("stentor.relay-calls", "off");

effect(() => document.documentElement.setAttribute("data-theme", theme.value));
