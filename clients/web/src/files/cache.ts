// Descriptions and addresses of files, for a screen: loaded in batches, renewed before they expire, and dropped with their
// messages.

import { failure, type StentorError } from "../error.js";
import { type File as FileInfo, Files } from "../gen/stentor/v1/api_pb.js";
import { type Event, Relation } from "../gen/stentor/v1/event_pb.js";
import type { FileClient } from "./transfer.js";

export type FileState =
  | { state: "loading" }
  /** `url` and `thumbnailUrl` of the file are absolute. An encrypted file has neither: use `address`. */
  | { state: "ready"; file: FileInfo }
  /** Deleted, or hidden from the user. */
  | { state: "gone" }
  | { state: "failed"; error: StentorError };

interface Entry {
  conversation: string;
  id: string;
  value: FileState;
  listeners: Set<(value: FileState) => void>;
  /** When it must be loaded again, in ms since 1970. */
  dueMs: number;
  timer?: ReturnType<typeof setTimeout>;
  /** The `blob:` addresses of an encrypted file. */
  decrypted?: Partial<Record<FilePart, Promise<string>>>;
}

export type FilePart = "content" | "thumbnail";

const LOADING: FileState = { state: "loading" };
const GONE: FileState = { state: "gone" };
const BATCH = 50;
/** Entries beyond this number are dropped, unless they are watched. */
const MAX_ENTRIES = 1_000;
const RENEW_BEFORE_MS = 5 * 60_000;
/** The bounds of the time to a renewal. They matter when the device's clock is wrong. */
const RENEW_MS = { least: 60_000, most: 60 * 60_000 };
const RETRY_MS = 10_000;
/** Decrypted files beyond this size in all are dropped, unless they are watched. */
const MAX_DECRYPTED_BYTES = 128 << 20;

/** The description with absolute addresses, at the first gateway of the option `url`. An encrypted file gets none. */
export function withAbsoluteUrls(client: FileClient, file: FileInfo): FileInfo {
  const absolute = (path: string): string =>
    path && !file.key ? new URL(path, `${client.endpoint.urls[0]}/`).href : "";
  return { ...file, url: absolute(file.url), thumbnailUrl: absolute(file.thumbnailUrl) };
}

export class FileCache {
  readonly #entries = new Map<string, Entry>();
  /** The entries of the next batch, by conversation. */
  readonly #batches = new Map<string, { entries: Set<Entry>; done: Promise<unknown> }>();
  readonly #stops: (() => void)[];

  constructor(private readonly client: FileClient) {
    this.#stops = [
      client.on("event", (event, conversation) => this.#onEvent(event, conversation)),
      client.on("expired", (conversation, firstSeq) => this.#drop(conversation, (seq) => seq > 0n && seq < firstSeq)),
      client.on("ended", (conversation) => this.#drop(conversation, () => true)),
      client.on("renewed", () => this.#refresh()),
      client.on("status", ({ state }) => (state === "closed" ? this.close() : state === "online" && this.#refresh())),
    ];
  }

  /** An address ends with its token, and the connection may have a new one. */
  #refresh(): void {
    for (const entry of this.#entries.values()) {
      const { value } = entry;
      const expires = value.state === "ready" && value.file.urlExpiresMs < Date.now() + RENEW_BEFORE_MS;
      if (value.state === "failed" || expires) entry.dueMs = 0;
      this.#schedule(entry);
    }
  }

  /** What is known now. The result is the same object until it changes. */
  get(conversation: string, id: string): FileState {
    return this.#entries.get(`${id} ${conversation}`)?.value ?? LOADING;
  }

  /** Loads a file's description and keeps its addresses valid, until the returned function is called. */
  watch(conversation: string, id: string, listener: (value: FileState) => void): () => void {
    const entry = this.#entry(conversation, id);
    entry.listeners.add(listener);
    this.#schedule(entry);
    return () => {
      entry.listeners.delete(listener);
      this.#schedule(entry);
    };
  }

  /** Asks the server again, as after an address has failed. */
  async reload(conversation: string, id: string): Promise<FileState> {
    const entry = this.#entry(conversation, id);
    await this.#load(entry);
    return entry.value;
  }

  /**
   * An address of a file, or of its thumbnail if it has one. An encrypted file is downloaded and decrypted first. Its `blob:`
   * address is valid while the file is watched.
   */
  async address(conversation: string, file: FileInfo, wanted: FilePart = "content"): Promise<string> {
    const part = file.hasThumbnail ? wanted : "content";
    if (!file.key) return withAbsoluteUrls(this.client, file)[part === "content" ? "url" : "thumbnailUrl"];
    const entry = this.#entry(conversation, file.id);
    if (entry.value === LOADING) this.put(conversation, file);
    entry.decrypted ??= {};
    const { decrypted } = entry;
    const decrypt = async (): Promise<string> => {
      const encryption = await this.client.endpoint.encryption?.();
      if (!encryption) throw failure("ENCRYPTION_REQUIRED", "the client lacks the option `encryption`");
      return URL.createObjectURL(await encryption.downloadEncrypted(this.client, conversation, file, part));
    };
    decrypted[part] ??= decrypt().catch((error) => {
      delete decrypted[part];
      throw error;
    });
    this.#trim(entry);
    return decrypted[part];
  }

  /** Takes a description from `listFiles` or `copyFile`, which saves a call. */
  put(conversation: string, file: FileInfo): void {
    const untilMs = Number(file.urlExpiresMs) - RENEW_BEFORE_MS - Date.now();
    const value: FileState = { state: "ready", file: withAbsoluteUrls(this.client, file) };
    this.#set(this.#entry(conversation, file.id), value, Math.min(Math.max(untilMs, RENEW_MS.least), RENEW_MS.most));
  }

  close(): void {
    for (const stop of this.#stops.splice(0)) stop();
    for (const entry of this.#entries.values()) {
      clearTimeout(entry.timer);
      release(entry);
    }
    this.#entries.clear();
  }

  #entry(conversation: string, id: string): Entry {
    const key = `${id} ${conversation}`;
    const entry = this.#entries.get(key) ?? { conversation, id, value: LOADING, listeners: new Set(), dueMs: 0 };
    this.#entries.delete(key);
    for (const [oldest, other] of this.#entries) {
      if (this.#entries.size < MAX_ENTRIES) break;
      if (!other.listeners.size && this.#entries.delete(oldest)) release(other);
    }
    this.#entries.set(key, entry);
    return entry;
  }

  #trim(newest: Entry): void {
    let bytes = 0;
    for (const entry of [...this.#entries.values()].reverse()) {
      if (!entry.decrypted || entry.value.state !== "ready") continue;
      const { size, key } = entry.value.file;
      bytes += Number(entry.decrypted.content ? size : key?.thumbnailBytes);
      if (bytes > MAX_DECRYPTED_BYTES && !entry.listeners.size && entry !== newest) release(entry);
    }
  }

  #set(entry: Entry, value: FileState, validMs: number): void {
    if (value === GONE) release(entry);
    entry.value = value;
    entry.dueMs = Date.now() + validMs;
    this.#schedule(entry);
    for (const listener of [...entry.listeners]) listener(value);
  }

  #schedule(entry: Entry): void {
    clearTimeout(entry.timer);
    if (!entry.listeners.size || !this.#stops.length) return;
    const waitMs = entry.dueMs - Date.now();
    if (waitMs <= 0) void this.#load(entry);
    else entry.timer = setTimeout(() => this.#load(entry), waitMs);
  }

  #load(entry: Entry): Promise<unknown> {
    const { conversation } = entry;
    let batch = this.#batches.get(conversation);
    if (!batch || (batch.entries.size >= BATCH && !batch.entries.has(entry))) {
      const entries = new Set<Entry>();
      const done = new Promise((resolve) => setTimeout(resolve)).then(() => {
        if (this.#batches.get(conversation)?.entries === entries) this.#batches.delete(conversation);
        return this.#fetch(conversation, [...entries]);
      });
      batch = { entries, done };
      this.#batches.set(conversation, batch);
    }
    batch.entries.add(entry);
    // No second load starts while this one runs.
    entry.dueMs = Date.now() + RENEW_MS.least;
    return batch.done;
  }

  async #fetch(conversation: string, entries: Entry[]): Promise<void> {
    try {
      const { files } = await this.client.call(Files.method.get, { conversation, ids: entries.map(({ id }) => id) });
      for (const entry of entries) {
        const file = files.find(({ id }) => id === entry.id);
        if (file) this.put(conversation, file);
        // A replica can be behind the stream, so a file that is missing at first is asked for again.
        else this.#set(entry, GONE, entry.value === LOADING ? 1_000 : RENEW_MS.most);
      }
    } catch (thrown) {
      const error = thrown as StentorError;
      for (const entry of entries) {
        const keeps = entry.value.state === "ready" && error.retryable;
        this.#set(entry, keeps ? entry.value : { state: "failed", error }, error.retryable ? RETRY_MS : RENEW_MS.least);
      }
    }
  }

  #onEvent({ seq, files, relation, aboutSeq, erasure }: Event, conversation: string): void {
    for (const { id } of files) {
      const entry = this.#entries.get(`${id} ${conversation}`);
      if (entry?.value.state === "ready") this.put(conversation, { ...entry.value.file, seq });
    }
    if (relation === Relation.DELETED) this.#drop(conversation, (of) => of === aboutSeq);
    if (relation === Relation.CLEARED) this.#drop(conversation, (of) => of > 0n && of < seq);
    if (erasure) this.#drop(conversation, (of) => erasure.contents.includes(of));
  }

  /** Entries that nobody watches are forgotten, since the user may regain access. */
  #drop(conversation: string, isRemoved: (seq: bigint) => boolean): void {
    for (const [key, entry] of [...this.#entries]) {
      if (entry.conversation !== conversation || entry.value.state !== "ready") continue;
      if (!isRemoved(entry.value.file.seq)) continue;
      release(entry);
      if (entry.listeners.size) this.#set(entry, GONE, RENEW_MS.least);
      else this.#entries.delete(key);
    }
  }
}

function release(entry: Entry): void {
  for (const address of Object.values(entry.decrypted ?? {})) address.then(URL.revokeObjectURL, () => {});
  entry.decrypted = undefined;
}
