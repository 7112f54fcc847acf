// LiveKit's frame encryption, under the key that the conversation's MLS group derives for the call in each epoch.

import { BaseKeyProvider, createKeyMaterialFromBuffer, isE2EESupported } from "livekit-client";
import type { Client } from "../client.js";
import { failure } from "../error.js";
import type { CallKey } from "../gen/stentor/device/v1/device_pb.js";

/** A frame names its key by the epoch modulo this, so frames of the last epochs still decrypt. */
const KEYS = 16;
const RETRY_MS = 1_000;

export class FrameKeys extends BaseKeyProvider {
  #epoch = -1n;
  #work: Promise<void> = Promise.resolve();
  #isDue = false;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #off: (() => void) | undefined;

  private constructor(private readonly fetch: () => Promise<CallKey>) {
    // Keys come only from the group: a frame that does not decrypt is dropped, and changes nothing.
    super({ sharedKey: true, ratchetWindowSize: 0, failureTolerance: -1, keyringSize: KEYS });
  }

  /** Resolves when it has the present key. */
  static async open(client: Client, conversation: string, fetch: () => Promise<CallKey>): Promise<FrameKeys> {
    if (!isE2EESupported()) throw failure("NO_WEBRTC", "this browser cannot encrypt the media of a call");
    const keys = new FrameKeys(fetch);
    keys.#off = client.on("encryption", ({ notice }) => {
      if (notice.case === "newEpoch" && notice.value === conversation) keys.refresh();
    });
    try {
      await keys.#load();
    } catch (error) {
      keys.close();
      throw error;
    }
    return keys;
  }

  /** Fetches the key again. If a participant was removed, that begins an epoch without them. */
  refresh(): void {
    if (this.#isDue || !this.#off) return;
    this.#isDue = true;
    clearTimeout(this.#timer);
    this.#work = this.#work.then(async () => {
      this.#isDue = false;
      await this.#load().catch(() => {
        if (this.#off) this.#timer = setTimeout(() => this.refresh(), RETRY_MS);
      });
    });
  }

  close(): void {
    this.#off?.();
    this.#off = undefined;
    clearTimeout(this.#timer);
  }

  async #load(): Promise<void> {
    const { epoch, key } = await this.fetch();
    const material = await createKeyMaterialFromBuffer(new Uint8Array(key).buffer);
    if (epoch <= this.#epoch) return;
    this.#epoch = epoch;
    this.onSetEncryptionKey(material, undefined, Number(epoch % BigInt(KEYS)));
  }
}

export function frameWorker(): Worker {
  return new Worker(new URL("./frame-worker.js", import.meta.url), { type: "module" });
}
