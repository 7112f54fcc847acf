// Files on their way: those in a composer's tray, and sent messages that wait for their uploads. They do not depend on what is on screen.

import { effect, signal } from "@preact/signals";
import { FileCache, type FileInfo, FileKind, type Message, removeUpload, uploadFile } from "@stentor/client";
import { sentence } from "../text/words.js";
import { t } from "../texts/index.js";
import { note } from "./account.js";
import type { Chat } from "./chat.js";
import { markUnsaved } from "./lasting.js";
import { asPlainFile, isMedia, type Prepared, prepare } from "./prepare.js";
import type { Recording } from "./recording.js";
import type { Room, Writing } from "./room.js";

const FILES_PER_MESSAGE = 10;
const FILES_PER_TRAY = 50;
const SMALL_BYTES = 4 << 20;
/** Later messages wait for so many bytes of a room's files. An album of photos keeps its place, and a film holds up nothing. */
const ORDERED_BYTES = 8 << 20;

type Fields = Exclude<Message, string>;

/** Runs two jobs at a time, since a browser has only six HTTP/1.1 connections to a host. */
function lane(): (job: () => Promise<void>) => Promise<void> {
  const waiting: (() => void)[] = [];
  let free = 2;
  return async (job) => {
    if (free) free--;
    else await new Promise<void>((resolve) => waiting.push(resolve));
    await job().finally(() => (waiting.length ? waiting.shift()?.() : free++));
  };
}

/** A voice message does not wait for a film. */
const LANES = { small: lane(), large: lane() };
/** A file is prepared ahead of its upload, since its size decides what waits for it. Each decoded photo takes much memory. */
const PREPARING = lane();

/** One file and its upload, which starts at once. */
export class Attached {
  readonly key: string = String(Math.random());
  readonly prepared = signal<Prepared | undefined>(undefined);
  /** The address of a local preview. */
  readonly preview = signal("");
  readonly progress = signal(0);
  readonly isRetrying = signal(false);
  readonly problem = signal("");
  readonly file = signal<FileInfo | undefined>(undefined);
  readonly #stop = new AbortController();
  #id: string | undefined;
  #isRetryable = false;
  #preparing: Promise<Prepared> | undefined;

  constructor(
    private readonly room: Room,
    readonly source: File,
    private readonly prepare: (file: File) => Prepared | Promise<Prepared>,
  ) {
    this.start();
    void PREPARING(async () => {
      // The upload reports a failure.
      if (!this.#stop.signal.aborted) await this.#content().catch(() => {});
    });
  }

  /** After a failure, the upload continues where it was. */
  start(): void {
    this.problem.value = "";
    void LANES[this.source.size > SMALL_BYTES ? "large" : "small"](() =>
      this.#upload().catch((error) => {
        // The server has removed the upload, or never will take it.
        this.#isRetryable = !!error.retryable;
        if (!error.retryable) this.#id = undefined;
        this.isRetrying.value = false;
        if (!this.#stop.signal.aborted) this.problem.value = uploadProblem(error);
      }),
    );
  }

  /** Continues an upload that has given up while there was no connection. */
  reconnected(): void {
    if (this.problem.peek() && this.#isRetryable) this.start();
  }

  cancel(): void {
    const isRunning = !this.file.peek() && !this.problem.peek();
    if (this.#id && !isRunning) removeUpload(this.room.client, this.room.id, this.#id).catch(() => {});
    this.#stop.abort();
    this.release();
  }

  release(): void {
    URL.revokeObjectURL(this.preview.peek());
  }

  /** What is uploaded. It is prepared once, unless that fails. */
  #content(): Promise<Prepared> {
    this.#preparing ??= this.#prepare();
    this.#preparing.catch(() => (this.#preparing = undefined));
    return this.#preparing;
  }

  async #prepare(): Promise<Prepared> {
    const prepared = await this.prepare(this.source);
    const shown = [FileKind.PICTURE, FileKind.STICKER].includes(prepared.kind) ? prepared.content : prepared.thumbnail;
    if (shown && !this.#stop.signal.aborted) this.preview.value ||= URL.createObjectURL(shown);
    this.prepared.value = prepared;
    return prepared;
  }

  async #upload(): Promise<void> {
    const { signal } = this.#stop;
    signal.throwIfAborted();
    const { content, ...options } = await this.#content();
    signal.throwIfAborted();
    const file = await uploadFile(this.room.client, this.room.id, content, {
      ...options,
      signal,
      resume: this.#id,
      onCreated: (id) => (this.#id = id),
      onRetry: () => (this.isRetrying.value = true),
      onProgress: (bytes, total) => {
        [this.progress.value, this.isRetrying.value] = [bytes / (total || 1), false];
      },
    });
    mediaOf(this.room.chat).cache.put(this.room.id, file);
    this.file.value = file;
  }
}

export function uploadProblem(error: unknown): string {
  const { reason = "" } = Object(error) as { reason?: string };
  return (Object.hasOwn(t.media.refusals, reason) && t.media.refusals[reason]) || sentence(error);
}

/** A message that the user has sent, until its files are uploaded. */
export interface Parcel {
  room: Room;
  thread: bigint;
  message: Fields;
  /** The caption as it was typed. */
  typed: string;
  items: Attached[];
  /** Parcels of one send go out in their order. */
  after?: Parcel;
  /** It was sent offline, and moves to the SDK's outbox once it is prepared. */
  isOffline?: boolean;
}

/** Infinity while a file is not prepared or has failed, so that nothing waits for it. */
function bytesOf({ items }: Parcel): number {
  const sizeOf = ({ prepared, problem }: Attached): number =>
    prepared.value && !problem.value ? prepared.value.content.size : Infinity;
  return items.reduce((sum, item) => sum + sizeOf(item), 0);
}

/** What is attached in one composer. */
export class Tray {
  readonly items = signal<Attached[]>([]);
  /** Pictures and videos are sent unchanged. */
  readonly asFiles = signal(false);
  readonly recording = signal<Recording | undefined>(undefined);

  constructor(
    private readonly room: Room,
    private readonly thread: bigint,
  ) {
    effect(() => {
      const isOpen = room.chat.status.value.state !== "closed";
      markUnsaved(this, isOpen && (this.items.value.length > 0 || !!this.recording.value));
      if (!this.items.value.length) this.asFiles.value = false;
    });
  }

  add(files: File[]): void {
    const taken = files.slice(0, FILES_PER_TRAY - this.items.value.length);
    if (taken.length < files.length) this.room.chat.report(t.media.tooMany(FILES_PER_TRAY));
    this.items.value = [...this.items.value, ...taken.map((file) => this.#attach(file))];
  }

  remove(item: Attached): void {
    item.cancel();
    this.items.value = this.items.value.filter((other) => other !== item);
  }

  setAsFiles(asFiles: boolean): void {
    this.asFiles.value = asFiles;
    this.items.value = this.items.value.map((item) => {
      if (!isMedia(item.source)) return item;
      item.cancel();
      return this.#attach(item.source);
    });
  }

  /** The ids for a scheduled message. */
  ids(): string[] {
    const ids = this.items.value.flatMap(({ file }) => file.value?.id ?? []);
    if (ids.length < this.items.value.length) throw new Error(t.media.waitForUploads);
    if (ids.length > FILES_PER_MESSAGE) throw new Error(t.media.tooMany(FILES_PER_MESSAGE));
    return ids;
  }

  /** Empties the tray, whose uploads now belong to a message. */
  clear(): void {
    for (const item of this.items.value) item.release();
    this.items.value = [];
  }

  /** Sends the tray. More than 10 files make several messages, of which only the first has the caption. */
  send(prepared: (isFirst: boolean) => Fields, typed: string): void {
    const [room, thread, all] = [this.room, this.thread, this.items.value];
    let after: Parcel | undefined;
    for (let at = 0; at < all.length; at += FILES_PER_MESSAGE) {
      const items = all.slice(at, at + FILES_PER_MESSAGE);
      after = { room, thread, message: prepared(!at), typed: at ? "" : typed, items, after };
      mediaOf(room.chat).post(after);
    }
    this.items.value = [];
  }

  #attach(file: File): Attached {
    return new Attached(this.room, file, this.asFiles.value && isMedia(file) ? asPlainFile : prepare);
  }
}

/** What a reload needs to know of a parcel. */
type Noted = [conversation: string, thread: string, typed: string, files: number];

export class Media {
  readonly cache: FileCache;
  readonly parcels = signal<Parcel[]>([]);
  readonly #trays = new WeakMap<Writing, Tray>();
  readonly #reported = new WeakSet<Parcel>();
  readonly #note = note("parcels");
  /** By room, the bytes that this tab has in the SDK's outbox. */
  readonly #queuedBytes = new WeakMap<Room, number>();

  constructor(private readonly chat: Chat) {
    this.cache = new FileCache(chat.client);
    const lost: Noted[] = JSON.parse(this.#note.read() ?? "[]");
    queueMicrotask(() => {
      for (const [conversation, thread, typed] of lost) restore(chat.room(conversation), BigInt(thread), typed);
      if (lost.length) chat.report(t.media.interrupted(lost.reduce((sum, noted) => sum + noted[3], 0)));
    });
    effect(() => this.#advance());
    chat.client.on("status", ({ state }) => {
      if (state === "online") for (const item of this.parcels.peek().flatMap(({ items }) => items)) item.reconnected();
    });
  }

  tray(room: Room, thread = 0n): Tray {
    const tray = this.#trays.get(room.writing(thread)) ?? new Tray(room, thread);
    this.#trays.set(room.writing(thread), tray);
    return tray;
  }

  post(parcel: Parcel): void {
    parcel.isOffline = this.chat.status.peek().state !== "online";
    if (parcel.isOffline) this.#queueWaiting(parcel.room);
    this.parcels.value = [...this.parcels.value, parcel];
  }

  /** The message is stored at once, behind the parcels that can be. */
  sendInOrder(room: Room, message: Message): void {
    this.#queueWaiting(room);
    void room.sendNow(message);
  }

  #queueWaiting(room: Room): void {
    if (this.chat.status.peek().state === "closed") return;
    for (;;) {
      const all = this.parcels.peek();
      const free = ORDERED_BYTES - (this.#queuedBytes.get(room) ?? 0);
      const next = all.find((it) => it.room === room && bytesOf(it) <= free && !(it.after && all.includes(it.after)));
      if (!next) return;
      this.#queue(next);
    }
  }

  /** The SDK's outbox takes a prepared message, and uploads its files from the start. It keeps them and their order over a reload. */
  #queue(parcel: Parcel): void {
    const { room, message, items } = parcel;
    const uploads = items.flatMap(({ prepared }) => prepared.peek() ?? []);
    const bytes = uploads.reduce((sum, { content }) => sum + content.size, 0);
    const count = (more: number): unknown => this.#queuedBytes.set(room, (this.#queuedBytes.get(room) ?? 0) + more);
    count(bytes);
    void room.sendNow(message, uploads).then(() => count(-bytes));
    this.parcels.value = this.parcels.peek().filter((other) => other !== parcel);
    for (const item of items) item.cancel();
  }

  /** Takes one file out of a waiting message. Without files the message is not sent, and its caption returns to the composer. */
  withdraw(parcel: Parcel, item: Attached): void {
    item.cancel();
    parcel.items = parcel.items.filter((other) => other !== item);
    if (!parcel.items.length) restore(parcel.room, parcel.thread, parcel.typed);
    this.parcels.value = this.parcels.value.filter(({ items }) => items.length);
  }

  #advance(): void {
    const [all, isOpen] = [this.parcels.value, this.chat.status.value.state !== "closed"];
    markUnsaved(this, isOpen && all.length > 0);
    if (!isOpen) return;
    const noted = all.map(({ room, thread, typed, items }): Noted => [room.id, String(thread), typed, items.length]);
    this.#note.write(all.length ? JSON.stringify(noted) : undefined);
    for (const parcel of all) {
      const { room, message, items, after } = parcel;
      const problem = items.map((item) => item.problem.value).find(Boolean);
      if (!problem) this.#reported.delete(parcel);
      else if (!this.#reported.has(parcel)) {
        this.#reported.add(parcel);
        if (this.chat.current.peek() !== room) this.chat.report(t.media.notSentIn(room.title, problem));
      }
      const files = items.flatMap(({ file }) => file.value?.id ?? []);
      const isAhead = (other: Parcel): boolean =>
        other === after || (!parcel.isOffline && other.room === room && bytesOf(other) <= ORDERED_BYTES);
      if (all.slice(0, all.indexOf(parcel)).some(isAhead)) continue;
      if (parcel.isOffline && items.every(({ prepared }) => prepared.value)) {
        this.#queue(parcel);
        return;
      }
      if (files.length < items.length) continue;
      this.parcels.value = all.filter((other) => other !== parcel);
      void room.sendNow({ ...message, files });
      for (const item of items) item.release();
      return;
    }
  }
}

function restore(room: Room, thread: bigint, typed: string): void {
  const { draft } = room.writing(thread);
  if (typed) draft.write([typed, draft.text.peek()].filter(Boolean).join("\n"));
}

const all = new WeakMap<Chat, Media>();

export function mediaOf(chat: Chat): Media {
  const media = all.get(chat) ?? new Media(chat);
  all.set(chat, media);
  return media;
}
