// What the user has begun to write. The server keeps it for their other devices, and never overwrites what they are typing.

import { type Signal, signal } from "@preact/signals";
import type { Marked } from "../text/markup.js";
import { coalesce } from "./coalesce.js";
import type { LastingNote } from "./lasting.js";

const PAUSE_MS = 1_000;
/** The server's limit. A longer draft stays in this browser. */
const MAX_BYTES = 4_096;

const fits = (text: string): boolean => text.length <= MAX_BYTES && new TextEncoder().encode(text).length <= MAX_BYTES;

export class Draft {
  readonly text: Signal<string>;
  /** Its marks are not to be formatted. */
  readonly isVerbatim: Signal<boolean> = signal(false);
  /** Of an edit that marks cannot express: the message whose entities it keeps. */
  original: Marked | undefined;
  /** It has grown too long here, so what the server has is an outdated start of it. */
  #hasOutgrown = false;
  /** What the server has; none while that is not known. */
  #saved: string | undefined;
  /** Saved here, and not yet told back. */
  #echoes: string[] = [];
  #timer: ReturnType<typeof setTimeout> | undefined;

  /** The note has what the server lacks. */
  constructor(
    private readonly store?: (text: string) => Promise<unknown>,
    private readonly note?: LastingNote,
  ) {
    const noted = note?.read();
    this.text = signal(noted ?? "");
    if (noted === undefined) this.#saved = "";
    else this.write(noted);
    // Another tab writes. It removes the note when the server has the text, and the server tells this tab too.
    note?.watch((text) => {
      if (text !== undefined || !store) this.text.value = text ?? "";
    });
  }

  write(text: string): void {
    if (!fits(text) && fits(this.text.value)) this.#hasOutgrown = true;
    if (!text && !this.original) this.isVerbatim.value = false;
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

  // One that cannot be saved, as without a connection, stays in the note.
  readonly save: () => Promise<void> = coalesce(
    async () => {
      const isWhole = fits(this.text.value);
      const text = isWhole ? this.text.value : "";
      if (!this.store || !(isWhole || this.#hasOutgrown)) return;
      if (text !== this.#saved) {
        this.#echoes.push(text);
        this.#saved = undefined;
        await this.store(text);
        this.#saved = text;
      }
      if (!isWhole) this.#hasOutgrown = false;
      if (text === this.text.value) this.note?.write(undefined);
    },
    () => this.#echoes.pop(),
  );
}
