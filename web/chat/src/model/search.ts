// The state of a message search: its words and filters, and the pages that have arrived.

import { batch, effect, signal } from "@preact/signals";
import { type Event, Relation, type SearchHit } from "@stentor/client";
import { sentence } from "../text/words.js";
import { t } from "../texts/index.js";
import type { Chat } from "./chat.js";

/** The pause in typing after which a search starts. A search costs 10 calls of the user's rate. */
const PAUSE_MS = 250;
/** The SDK retries while the index is away. After this time, the page says so. */
const SLOW_MS = 4_000;
const PAGE = 30;
/** Scripts without spaces, in which a word is found anywhere. */
const UNSPACED = /[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Hangul}]$/u;

export interface Filters {
  sender: string;
  /** Local days as `YYYY-MM-DD`, both included. */
  from: string;
  to: string;
  hasFile: boolean;
  newestFirst: boolean;
}

export interface Results {
  hits: SearchHit[];
  next: string;
  building: boolean;
  partial: boolean;
}

/** The last word may be unfinished, so it is searched as a prefix. */
function queryOf(typed: string): string {
  const isInPhrase = (typed.match(/["“”]/g)?.length ?? 0) % 2 === 1;
  const isOpen =
    /[\p{L}\p{N}]{2}$/u.test(typed) && !UNSPACED.test(typed) && !isInPhrase && !/(^|\s)-[^\s-]\S*$/.test(typed);
  return isOpen ? `${typed.trim()}*` : typed.trim();
}

/** The start of a local day, or of a later one. */
function startOf(day: string, daysLater = 0): bigint {
  const [year = 0, month = 1, date = 1] = day.split("-").map(Number);
  return day ? BigInt(Math.max(1, new Date(year, month - 1, date + daysLater).getTime() || 0)) : 0n;
}

export const keyOf = ({ conversation, event }: SearchHit): string => `${event?.seq} ${conversation}`;

const searches = new WeakMap<object, MessageSearch>();

export class MessageSearch {
  readonly text = signal("");
  readonly filters = signal<Filters>({ sender: "", from: "", to: "", hasFile: false, newestFirst: false });
  /** An input method is composing: the text is not what the user means yet. */
  readonly isComposing = signal(false);
  /** Undefined while nothing is asked for. */
  readonly results = signal<Results | undefined>(undefined);
  readonly state = signal<"idle" | "searching" | "slow">("idle");
  readonly problem = signal("");
  /** The key of the result that was opened last. */
  readonly opened = signal("");
  /** Counts the searches, so that a late response is dropped. */
  #turn = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;

  private constructor(
    readonly chat: Chat,
    /** Empty for all conversations. */
    readonly conversation: string,
  ) {}

  /** The search keeps its words and filters while it is closed. */
  static of(chat: Chat, conversation = ""): MessageSearch {
    const owner = conversation ? chat.room(conversation) : chat;
    const search = searches.get(owner) ?? new MessageSearch(chat, conversation);
    searches.set(owner, search);
    return search;
  }

  /** Searches after each change, until the returned function is called. */
  follow(): () => void {
    const { client } = this.chat;
    let typed = this.text.peek();
    const stops = [
      effect(() => {
        const [text, isComposing] = [this.text.value, this.isComposing.value, this.filters.value];
        this.#cancel();
        if (isComposing) return;
        if (this.#isAsked()) this.state.value = "searching";
        this.#timer = setTimeout(() => this.start(), text === typed ? 0 : PAUSE_MS);
        typed = text;
      }),
      client.on("event", (event, conversation) => this.#onEvent(event, conversation)),
      client.on("ended", (conversation) => this.#drop(conversation, () => true)),
      client.on("view", ({ conversation, view }) =>
        this.#drop(conversation, (seq) => !!view && (seq <= view.clearedSeq || view.deleted.includes(seq))),
      ),
    ];
    return () => {
      for (const stop of stops) stop();
      this.#cancel();
      this.results.value = undefined;
    };
  }

  filter(change: Partial<Filters>): void {
    this.filters.value = { ...this.filters.peek(), ...change };
  }

  /** Loads the first page now. */
  start(): Promise<void> {
    this.#cancel();
    if (this.#isAsked()) return this.#load(undefined);
    [this.results.value, this.problem.value] = [undefined, ""];
    return Promise.resolve();
  }

  /** Loads the next page, unless a page is on its way. */
  more(): void {
    const before = this.results.peek();
    if (before?.next && this.state.peek() === "idle" && !this.isComposing.peek()) void this.#load(before.next);
  }

  #isAsked(): boolean {
    const { sender, from, to, hasFile } = this.filters.peek();
    return !!(this.text.peek().trim() || sender || from || to || hasFile);
  }

  #cancel(): void {
    clearTimeout(this.#timer);
    this.#turn++;
    this.state.value = "idle";
  }

  async #load(after: string | undefined): Promise<void> {
    const [turn, { conversation }, { from, to, ...filters }] = [this.#turn, this, this.filters.peek()];
    const request = {
      ...filters,
      conversation,
      query: queryOf(this.text.peek()),
      after,
      limit: PAGE,
      allowPartial: true,
    };
    [this.state.value, this.problem.value] = ["searching", ""];
    this.#timer = setTimeout(() => (this.state.value = "slow"), SLOW_MS);
    try {
      const page = await this.chat.client.search({ ...request, fromMs: startOf(from), beforeMs: startOf(to, 1) });
      if (turn !== this.#turn) return;
      // New messages can change the ranking between two pages.
      const known = after ? (this.results.peek()?.hits ?? []) : [];
      const keys = new Set(known.map(keyOf));
      const hits = [...known, ...page.hits.filter((hit) => !keys.has(keyOf(hit)))];
      const partial = page.partial || !!(after && this.results.peek()?.partial);
      batch(() => {
        this.results.value = { hits, next: page.next, building: page.building, partial };
        this.#cancel();
      });
    } catch (error) {
      if (turn !== this.#turn) return;
      batch(() => {
        if (!after) this.results.value = undefined;
        this.problem.value = t.search.refusals[Object(error).reason] ?? sentence(error);
        this.#cancel();
      });
    }
  }

  #onEvent({ relation, seq, aboutSeq, erasure }: Event, conversation: string): void {
    if (relation === Relation.DELETED) this.#drop(conversation, (found) => found === aboutSeq);
    else if (relation === Relation.CLEARED) this.#drop(conversation, (found) => found < seq);
    else if (erasure) this.#drop(conversation, (found) => erasure.contents.includes(found));
    else if (relation === Relation.EDIT) {
      const isOutdated = ({ conversation: of, event }: SearchHit): boolean =>
        of === conversation && event?.seq === aboutSeq && event.editedSeq < seq;
      if (this.results.peek()?.hits.some(isOutdated)) void this.start();
    }
  }

  #drop(conversation: string, isGone: (seq: bigint) => boolean): void {
    const results = this.results.peek();
    const hits = results?.hits.filter((hit) => hit.conversation !== conversation || !isGone(hit.event?.seq ?? 0n));
    if (results && hits && hits.length < results.hits.length) this.results.value = { ...results, hits };
  }
}
