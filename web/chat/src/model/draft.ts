// What the user has begun to write. The server keeps it for their other devices, and never overwrites what they are typing.

import { type Signal, signal } from "@preact/signals";
import { coalesce } from "./coalesce.js";

const PAUSE_MS = 1_000;

export class Draft {
  readonly text: Signal<string> = signal("");
  /** What the server has, as far as is known. */
  #saved = "";
  /** Saved here, and not yet told back. */
  #echoes: string[] = [];
  #timer: ReturnType<typeof setTimeout> | undefined;

  /** Without `store` it stays in this tab. */
  constructor(private readonly store?: (text: string) => Promise<unknown>) {}

  write(text: string): void {
    this.text.value = text;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(this.save, text ? PAUSE_MS : 0);
  }

  /** The server has this one. */
  told(text: string): void {
    const isOwn = this.#echoes.length > 0;
    this.#echoes = this.#echoes.slice(this.#echoes.indexOf(text) + 1);
    if (isOwn) return;
    if (this.text.value === this.#saved) this.text.value = text;
    this.#saved = text;
  }

  // One that cannot be saved, as a very long one, stays here.
  readonly save: () => Promise<void> = coalesce(
    async () => {
      const text = this.text.value;
      if (!this.store || text === this.#saved) return;
      this.#echoes.push(text);
      await this.store(text);
      this.#saved = text;
    },
    () => this.#echoes.pop(),
  );
}
