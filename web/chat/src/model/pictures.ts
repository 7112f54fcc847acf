// Avatars as `blob:` URLs in a bounded cache, and the scaling of a photo to an avatar.

import { type Signal, signal } from "@preact/signals";
import { t } from "../texts/index.js";
import type { Chat } from "./chat.js";

/** Images that stay when nothing shows them: at most 8 MiB. */
const CACHED = 256;
const RETRY_MS = 10_000;
const SIDE = 256;
const MAX_BYTES = 32 * 1024;
const QUALITIES = [0.9, 0.75, 0.5, 0.25];

/** An image and its owner. */
export interface Picture {
  user?: string;
  conversation?: string;
  picture: string;
}

interface Entry {
  url: Signal<string>;
  holders: number;
}

/** Those of the signed-in user. */
export const pictures: Signal<Pictures | undefined> = signal(undefined);

/** Other values are URLs, which the content security policy forbids, or ids of an application. */
export const isStored = (picture: string | undefined): picture is string => !!picture?.startsWith("avatar:");

export class Pictures {
  /** The least recently used first. */
  readonly #entries = new Map<string, Entry>();

  constructor(private readonly chat: Chat) {
    chat.client.on("status", ({ state }) => state === "closed" && this.#trim(0));
  }

  /** Reactive. A user and a group can have the same id, so the name says which is meant. */
  find(id: string, name: string): Picture | undefined {
    const room = this.chat.rooms.value.find((one) => one.id === id);
    const found =
      room && !room.partner && room.title === name
        ? { conversation: id, picture: room.info.value?.details?.picture ?? "" }
        : { user: id, picture: this.chat.people.picture(id, name) };
    return isStored(found.picture) ? found : undefined;
  }

  /** Calls the listener with the image's URL, which is empty until it is loaded. Returns a function that releases it. */
  hold(picture: Picture, listener: (url: string) => void): () => void {
    const key = JSON.stringify([picture.user, picture.conversation, picture.picture]);
    const known = this.#entries.get(key);
    const entry = known ?? { url: signal(""), holders: 0 };
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    entry.holders++;
    if (!known) void this.#load(key, entry, picture);
    const stop = entry.url.subscribe(listener);
    return () => {
      stop();
      entry.holders--;
      this.#trim(this.chat.client.status.state === "closed" ? 0 : CACHED);
    };
  }

  async #load(key: string, entry: Entry, picture: Picture): Promise<void> {
    const { client } = this.chat;
    const { user, conversation } = picture;
    try {
      const found = await (conversation ? client.getConversationAvatar({ conversation }) : client.getAvatar({ user }));
      if (this.#entries.get(key) !== entry) return;
      entry.url.value = URL.createObjectURL(new Blob([found.image.slice()], { type: found.contentType }));
    } catch (error) {
      if (!Object(error).retryable || client.status.state === "closed") return;
      setTimeout(() => this.#entries.get(key) === entry && this.#load(key, entry, picture), RETRY_MS);
    }
  }

  #trim(size: number): void {
    for (const [key, { url, holders }] of this.#entries) {
      if (this.#entries.size <= size) return;
      if (holders) continue;
      URL.revokeObjectURL(url.peek());
      this.#entries.delete(key);
    }
  }
}

/** The centre square of a photo, upright and without its metadata. */
export async function scaled(file: Blob): Promise<Uint8Array> {
  const photo = await createImageBitmap(file).catch(() => undefined);
  const canvas = new OffscreenCanvas(SIDE, SIDE);
  const context = canvas.getContext("2d");
  if (!photo || !context) throw new Error(t.people.notAPicture);
  const side = Math.min(photo.width, photo.height);
  context.imageSmoothingQuality = "high";
  context.drawImage(photo, (photo.width - side) / 2, (photo.height - side) / 2, side, side, 0, 0, SIDE, SIDE);
  photo.close();
  // Safari writes PNG when it is asked for WebP.
  for (const type of ["image/webp", "image/jpeg"]) {
    for (const quality of QUALITIES) {
      const blob = await canvas.convertToBlob({ type, quality });
      if (blob.size <= MAX_BYTES) return new Uint8Array(await blob.arrayBuffer());
    }
    // JPEG would turn transparent parts black.
    context.globalCompositeOperation = "destination-over";
    context.fillStyle = "white";
    context.fillRect(0, 0, SIDE, SIDE);
  }
  throw new Error(t.people.notAPicture);
}
