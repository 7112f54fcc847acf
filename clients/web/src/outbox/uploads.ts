// The files of pending sends: their storage, and their uploads, which continue after a reload.

import type { LayerContext } from "../device/layer.js";
import { empty, IndexedDbStore } from "../device/store.js";
import { describe, failure, refusal, type StentorError } from "../error.js";
import { pathOf, Transfer } from "../files/transfer.js";
import { removeUpload, type UploadOptions, uploadFile } from "../files/upload.js";
import { Files } from "../gen/stentor/v1/api_pb.js";

/** An attachment of `Client.send`. The other fields are the options of `uploadFile` that can be stored. */
export interface Upload
  extends Pick<UploadOptions, "name" | "kind" | "width" | "height" | "durationMs" | "waveform" | "thumbnail"> {
  content: Blob;
}

interface Stored {
  upload: Upload;
  storedMs: number;
  /** The server's id. */
  id?: string;
  isComplete?: boolean;
}

/** The files of a refused send stay so long, so that it can be sent again. */
const KEPT_MS = 7 * 24 * 3_600_000;

function storeOf(device: string): IndexedDbStore<Stored> | undefined {
  return "indexedDB" in globalThis ? new IndexedDbStore(`${device}/uploads`) : undefined;
}

export async function eraseUploads(device: string): Promise<void> {
  const store = storeOf(device);
  if (store) await empty(store);
}

/** If the store fails, it reports `STORAGE` and continues in memory. */
export class Uploads {
  erasesOnClose = false;
  readonly #store: IndexedDbStore<Stored> | undefined;
  /** By their ids in the send. */
  readonly #files: Promise<Map<string, Stored>>;
  #saved: Promise<unknown> | undefined;
  #isClosed = false;

  constructor(private readonly context: LayerContext) {
    this.#store = storeOf(context.name);
    // The device's own store reports a browser without storage.
    this.#files = Promise.resolve(this.#store?.load().catch(() => undefined)).then((files) => files ?? new Map());
  }

  keep(uploads: Map<string, Upload>): Promise<void> {
    return this.#save([...uploads].map(([file, upload]) => [file, { upload, storedMs: Date.now() }]));
  }

  /** Returns the server's id. It stays the same, so that a repeated send is the same request. */
  async upload(conversation: string, file: string, signal: AbortSignal): Promise<string> {
    const stored = (await this.#files).get(file);
    if (!stored) throw failure("UNREADABLE", "the device no longer has the file");
    if (stored.id && stored.isComplete && (await this.#exists(conversation, stored.id, signal))) return stored.id;
    const earlier = stored.isComplete ? undefined : stored.id;
    const { content, ...options } = stored.upload;
    const attempt = (resume?: string): Promise<{ id: string }> =>
      uploadFile(this.context.client, conversation, content, {
        ...{ ...options, resume, signal, retryMs: Infinity },
        onCreated: (id) => void (signal.aborted || this.#save([[file, { ...stored, id, isComplete: false }]])),
        onProgress: (bytes, total) => this.context.up({ type: "uploading", file, bytes, total }),
      });
    const { id } = await attempt(earlier).catch((error: StentorError) => {
      // The earlier upload may have expired.
      if (!earlier || error.retryable || signal.aborted) throw error;
      return attempt();
    });
    await this.#save([[file, { ...stored, id, isComplete: true }]]);
    return id;
  }

  /** An upload that is not sent expires after a day. */
  async #exists(conversation: string, id: string, signal: AbortSignal): Promise<boolean> {
    const { client } = this.context;
    const transfer = new Transfer(client, { signal, retryMs: Infinity });
    try {
      const { files } = await transfer.retry(() => client.call(Files.method.get, { conversation, ids: [id] }));
      // A replica can be behind.
      if (!files.length) await transfer.retry(() => transfer.request("HEAD", pathOf(conversation, id)));
      return true;
    } catch (error) {
      if ((error as StentorError).reason === "UNKNOWN_FILE") return false;
      throw error;
    }
  }

  /** The server has lost these uploads, so a repeat must start them again. */
  async reset(files: string[]): Promise<void> {
    const all = [...(await this.#files)].filter(([file]) => files.includes(file));
    await this.#save(all.map(([file, { upload, storedMs }]) => [file, { upload, storedMs }]));
  }

  /** With `unsentIn`, also removes their uploads from that conversation. */
  async remove(files: string[], unsentIn?: string): Promise<void> {
    const all = [...(await this.#files)].filter(([file]) => files.includes(file));
    for (const [, { id }] of all) if (id && unsentIn) removeUpload(this.context.client, unsentIn, id).catch(() => {});
    await this.#save(all.map(([file]) => [file, undefined]));
  }

  /** Removes the old files that no pending send names. */
  async sweep(): Promise<void> {
    const old = [...(await this.#files)].filter(([, { storedMs }]) => storedMs + KEPT_MS < Date.now());
    const needed = new Set([...this.context.sends.values()].flatMap(({ send }) => send.files));
    await this.remove(old.map(([file]) => file).filter((file) => !needed.has(file)));
  }

  async close(): Promise<void> {
    await this.#files;
    this.#isClosed = true;
    await this.#saved;
    if (this.erasesOnClose) await eraseUploads(this.context.name).catch(() => {});
    this.#store?.close();
  }

  async #save(changes: [string, Stored | undefined][]): Promise<void> {
    const files = await this.#files;
    if (this.#isClosed || !changes.length) return;
    for (const [file, stored] of changes) {
      if (stored) files.set(file, stored);
      else files.delete(file);
    }
    this.#saved = this.#store
      ?.save(new Map(changes), true)
      .catch((error) => this.context.up({ type: "error", refusal: refusal("STORAGE", describe(error)) }));
    await this.#saved;
  }
}
