// What the user has begun to write. The server keeps it for their other devices, and never overwrites what they are typing.

import { type Signal, signal } from "@preact/signals";
import type { Note } from "./account.js";
import { coalesce } from "./coalesce.js";

const PAUSE_MS = 1_000;

export class Draft {
  readonly text: Signal<string>;
  /** What the server has; none while that is not known. */
  #saved: string | undefined;
  /** Saved here, and not yet told back. */
  #echoes: string[] = [];
  #timer: ReturnType<typeof setTimeout> | undefined;

  /** The note has what the server lacks. */
  constructor(
    private readonly store?: (text: string) => Promise<unknown>,
    private readonly note?: Note,
  ) {
    const noted = note?.read();
    this.text = signal(noted ?? "");
    if (noted === undefined) this.#saved = "";
    else this.write(noted);
  }

  write(text: string): void {
    this.text.value = text;
    this.note?.write(text || this.store ? text : undefined);
    clearTimeout(this.#timer);
    this.#timer = setTimeout(this.save, text ? PAUSE_MS : 0);
  }

  /** The server has this one. */
  told(text: string): void {
    const isOwn = this.#echoes.length > 0;
    this.#echoes = this.#echoes.slice(this.#echoes.indexOf(text) + 1);
    if (isOwn || this.#saved === undefined) return;
    if (this.text.value === this.#saved) this.text.value = text;
    this.#saved = text;
  }

  /** Echoes have ended with the connection. */
  reconnected(): Promise<void> {
    if (this.#saved !== undefined) this.#echoes = [];
    return this.save();
  }

  // One that cannot be saved, as a very long one, stays in the note.
  readonly save: () => Promise<void> = coalesce(
    async () => {
      const text = this.text.value;
      if (!this.store) return;
      if (text !== this.#saved) {
        this.#echoes.push(text);
        this.#saved = undefined;
        await this.store(text);
        this.#saved = text;
      }
      if (text === this.text.value) this.note?.write(undefined);
    },
    () => this.#echoes.pop(),
  );
}
