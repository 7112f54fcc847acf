// What the user asks of the bots in one conversation, and their private answers. None of it is stored.

import { signal } from "@preact/signals";
import type { BotAnswer } from "@stentor/client";

/** How long a press or a command waits for its answer. A later answer still gets a row. */
export const ANSWER_MS = 15_000;
const MAX_NOTES = 50;

/** A row that only this user sees: a private command, or a bot's answer. */
export interface Note {
  id: number;
  sender: string;
  text: string;
  url?: string;
  /** It stands behind this event. */
  after: bigint;
  thread?: bigint;
  timeMs: number;
}

interface Request {
  bot: string;
  /** Unknown until the server has responded. */
  update?: bigint;
  settle(answer: BotAnswer | undefined): void;
}

export class BotAnswers {
  readonly notes = signal<Note[]>([]);
  readonly #requests = new Set<Request>();
  /** Answers that may have overtaken the response to their request. */
  #early: { bot: string; answer: BotAnswer }[] = [];
  #lastId = 0;

  constructor(private readonly head: () => bigint) {}

  /** Waits for the answer to the update that `queue` makes; undefined if none comes in time. Rejects as `queue` does. */
  async ask(bot: string, queue: () => Promise<{ update: bigint }>): Promise<BotAnswer | undefined> {
    const request: Request = { bot, settle: () => {} };
    const answered = new Promise<BotAnswer | undefined>((settle) => (request.settle = settle));
    this.#requests.add(request);
    try {
      request.update = (await queue()).update;
    } finally {
      if (request.update === undefined) this.#requests.delete(request);
      for (const { bot, answer } of this.#early.splice(0)) this.received(bot, answer);
    }
    const timer = setTimeout(() => request.settle(undefined), ANSWER_MS);
    return answered.finally(() => {
      clearTimeout(timer);
      this.#requests.delete(request);
    });
  }

  received(bot: string, answer: BotAnswer): void {
    const open = [...this.#requests].filter((request) => request.bot === bot);
    const request = open.find(({ update }) => update === answer.update);
    if (request) {
      this.#requests.delete(request);
      request.settle(answer);
    } else if (open.some(({ update }) => update === undefined)) {
      this.#early = [...this.#early, { bot, answer }].slice(-MAX_NOTES);
    } else {
      this.add(bot, answer);
    }
  }

  /** Returns the id of the new row. An answer that says nothing gets none. */
  add(sender: string, { text, url }: Pick<Note, "text" | "url">, thread?: bigint): number {
    if (!text && !url) return 0;
    const note = { id: ++this.#lastId, sender, text, url, thread, after: this.head(), timeMs: Date.now() };
    this.notes.value = [...this.notes.value, note].slice(-MAX_NOTES);
    return note.id;
  }

  dismiss(id: number): void {
    this.notes.value = this.notes.value.filter((note) => note.id !== id);
  }

  clear(): void {
    this.notes.value = [];
  }
}
