// What a sign-out would erase for good: keys with their decrypted history, and texts that the server lacks.

import { sleep } from "../../../shared/gateway.js";
import { accountsOfUser, currentAccount, databaseOf } from "./account.js";
import type { Chat } from "./chat.js";
import { hasNote, hasUnsaved } from "./lasting.js";
import { REFUSED } from "./outcomes.js";

/** `keys`, `unarchived`: of this sign-in, without and with a recovery key. `earlierKeys`: of another one in this browser. */
export type Loss = "keys" | "unarchived" | "vanishing" | "earlierKeys" | "unsent";

/** How long a sign-out waits for the archive, the drafts and the browser's databases. */
const TIMEOUT_MS = 5_000;

/** First saves what the server can still take. Without `chat`, the session has ended. */
export async function lossesOfSignOut(chat?: Chat): Promise<Loss[]> {
  const [own, accounts] = [currentAccount(), accountsOfUser()];
  const [isArchived] =
    chat?.status.value.state === "online" ? await Promise.all([archive(chat), saveDrafts(chat)]) : [];
  const [keys, unsent] = await Promise.all([hasKeys, hasUnsent].map((has) => Promise.all(accounts.map(has))));
  const withKeys = accounts.filter((_, at) => keys?.[at]);
  const status = chat?.encryption.status.value;
  const left = chat && isArchived ? await within(chat.encryption.keys.countUnarchived(), undefined) : undefined;
  const losses: Loss[] = [];
  if ((status?.approved || withKeys.includes(own)) && !left)
    losses.push(status?.approved && status.hasRecoveryKey ? "unarchived" : "keys");
  if (left?.vanishing) losses.push("vanishing");
  if (withKeys.some((account) => account !== own)) losses.push("earlierKeys");
  if (unsent?.includes(true) || left?.drafts || (chat && isWriting(chat))) losses.push("unsent");
  return losses;
}

function within<Result>(work: Promise<Result>, otherwise: Result): Promise<Result> {
  return Promise.race([work.catch(() => otherwise), sleep(TIMEOUT_MS).then(() => otherwise)]);
}

/** Whether the recovery key now brings back everything that an archive can have. */
async function archive({ encryption }: Chat): Promise<boolean> {
  if (!encryption.status.value?.approved) return false;
  const sync = async (): Promise<boolean> => {
    await encryption.keys.syncArchive();
    await encryption.loadWarnings();
    return !!encryption.status.value?.hasRecoveryKey && !encryption.isArchiveFull.value;
  };
  return within(sync(), false);
}

function saveDrafts(chat: Chat): Promise<unknown> {
  const drafts = chat.rooms.value.map(({ draft }) => draft).filter(({ text }) => text.value);
  return within(Promise.all(drafts.map((draft) => draft.save())), []);
}

/** The draft of an encrypted conversation never reaches the server. */
function isWriting(chat: Chat): boolean {
  const hasDraft = chat.rooms.value.some((room) => room.isEncrypted && room.draft.text.value);
  return hasDraft || chat.pending.value.length > 0;
}

function hasKeys(account: string): Promise<boolean> {
  return hasRow(`${databaseOf(account)}/encryption`, "");
}

async function hasUnsent(account: string): Promise<boolean> {
  const hasText = hasNote(account, REFUSED) || hasNote(account, "draft");
  const database = databaseOf(account);
  return hasText || (await hasUnsaved(account)) || (await hasRow(database, "send/")) || hasRow(database, "outbox/");
}

/** Whether a database of the SDK has a key with this prefix. One that fails or does not respond may have it. */
function hasRow(name: string, prefix: string): Promise<boolean> {
  const found = new Promise<boolean>((resolve, reject) => {
    const opening = indexedDB.open(name);
    opening.onupgradeneeded = () => opening.transaction?.abort();
    opening.onerror = () => reject(opening.error);
    opening.onsuccess = () => {
      const [database, range] = [opening.result, IDBKeyRange.bound(prefix, `${prefix}\uffff`)];
      const table = database.objectStoreNames[0] ?? "";
      const request = database.transaction(table).objectStore(table).getKey(range);
      request.onsuccess = request.onerror = () => resolve(!!request.error || request.result !== undefined);
      database.close();
    };
  });
  // The database does not exist, or the browser blocks storage.
  const isAbsent = (error: Error): boolean => ["AbortError", "SecurityError", "ReferenceError"].includes(error.name);
  return within(
    found.catch((error) => !isAbsent(error)),
    true,
  );
}
