// What the cache reads by itself, one call at a time: the events that it has missed, the end of the latest conversations, the
// events behind folded pages, and the inbox entries that the application has not read on this connection.

import { create } from "@bufbuild/protobuf";
import type { Calls } from "../calls.js";
import { Conversations, type InboxEntry, Messages } from "../gen/stentor/v1/api_pb.js";
import {
  type HistoryRequest,
  HistoryRequestSchema,
  type HistoryResponse,
  type Send,
  type Sent,
  SentSchema,
} from "../gen/stentor/v1/client_pb.js";
import { max, min } from "../numbers.js";
import type { Identity } from "../options.js";
import { invoke } from "../rpc.js";
import { readPage } from "../wire/record.js";
import type { Cache } from "./cache.js";
import type { Row } from "./conversation.js";
import { result } from "./database.js";
import type { Reader } from "./reads.js";

/** The stream and the application's own calls come first, and mostly leave nothing to do. */
const DELAY_MS = 1_500;
/** The first conversations of the inbox get their last events, also if the application has not opened them. */
const PREFETCH = { conversations: 30, events: 50 };
/** A longer gap replaces the cached events. */
const MAX_GAP = 300n;
const IDS_PER_CALL = 100;
/** The search for a send reads at most so many pages of 500 messages. */
const SEARCHED_PAGES = 10;

export class Sync implements Reader {
  identity: Identity;
  /** The highest heads that may be beyond the cached ranges. */
  readonly #heads = new Map<string, bigint>();
  /** The lowest seqs that folded pages have shown. */
  readonly #shown = new Map<string, bigint>();
  readonly #prefetched = new Set<string>();
  /** Conversations whose entries the server has described on this connection, and that no event has left in doubt. */
  readonly #current = new Set<string>();
  #checksEntries = false;
  #isOnline = false;
  #isRunning = false;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    readonly cache: Cache,
    private readonly calls: Calls,
    identity: Identity,
  ) {
    this.identity = identity;
  }

  get app(): string {
    return this.identity.app;
  }

  /** Views and removals are not replayed, so every entry is read again. */
  connected(): void {
    this.#current.clear();
    this.#isOnline = this.#checksEntries = true;
    this.#soon();
  }

  disconnected(): void {
    this.#isOnline = false;
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  heard(conversation: string, head: bigint): void {
    this.#heads.set(conversation, max(head, this.#heads.get(conversation) ?? 0n));
    this.#soon();
  }

  shown(conversation: string, from: bigint): void {
    this.#shown.set(conversation, min(from, this.#shown.get(conversation) ?? from));
    this.#soon();
  }

  listed(entries: InboxEntry[], areLatest: boolean): void {
    for (const [at, { conversation: { conversation = "", head = 0n } = {} }] of entries.entries()) {
      this.#current.add(conversation);
      if (areLatest && at < PREFETCH.conversations) this.#prefetched.add(conversation);
      this.heard(conversation, head);
    }
  }

  doubt(conversation: string): void {
    this.#current.delete(conversation);
    this.#checksEntries = true;
    this.#soon();
  }

  /** Looks in history for a send whose client id the server has forgotten. */
  async find({ conversation, clientId, firstTryMs }: Send): Promise<Sent | undefined> {
    let bounds: Partial<HistoryRequest> = { aroundMs: firstTryMs };
    for (let pages = 0; pages < SEARCHED_PAGES; pages++) {
      const page = await this.#history(conversation, { ...bounds, messagesOnly: true, limit: 500 });
      const event = page.events.find((event) => event.sender === this.identity.user && event.clientId === clientId);
      if (event) return create(SentSchema, { conversation, seq: event.seq, stampMs: event.stampMs, repeat: true });
      if (!page.newerSeq) break;
      bounds = { afterSeq: page.newerSeq };
    }
    return undefined;
  }

  #soon(): void {
    if (this.#isOnline && !this.#isRunning) this.#timer ??= setTimeout(() => this.#run(), DELAY_MS);
  }

  /** What fails is left to the next connection. */
  async #run(): Promise<void> {
    [this.#timer, this.#isRunning] = [undefined, true];
    if (this.#checksEntries) await this.#checkEntries().catch(() => {});
    const heads = new Map(this.#heads);
    this.#heads.clear();
    const read = (ids: string[]): Promise<(Row | undefined)[] | undefined> =>
      this.cache.run(({ conversations }) => Promise.all(ids.map((id) => result(conversations.get(id)))));
    for (const row of (await read([...heads.keys()])) ?? []) {
      if (row && this.#isOnline) await this.#catchUp(row, heads.get(row.id) ?? 0n).catch(() => {});
    }
    const shown = new Map(this.#shown);
    this.#shown.clear();
    for (const [id, from] of shown) {
      const [row] = (await read([id])) ?? [];
      if (this.#isOnline)
        await this.#extend(id, row?.from || (heads.get(id) ?? 0n) + 1n, from, !!row?.to).catch(() => {});
    }
    this.#isRunning = false;
    if (this.#heads.size || this.#shown.size || this.#checksEntries) this.#soon();
  }

  async #checkEntries(): Promise<void> {
    this.#checksEntries = false;
    const all = (await this.cache.run(({ conversations }) => result(conversations.getAllKeys()))) as
      | string[]
      | undefined;
    let rest = all?.filter((id) => !this.#current.has(id)) ?? [];
    while (rest.length && this.#isOnline) {
      const ids = rest.slice(0, IDS_PER_CALL);
      const { entries, next } = await invoke(this.calls, Conversations.method.inbox, {
        conversations: ids,
        limit: IDS_PER_CALL,
      });
      const found = new Map(entries.map((entry) => [entry.conversation?.conversation, entry]));
      // After a page that was cut short, the others are asked for again.
      const settled = next ? ids.filter((id) => found.has(id)) : ids;
      if (!settled.length) return;
      this.listed(entries, false);
      await this.cache.change(settled, (cached, at) => {
        const entry = found.get(settled[at]);
        return entry ? cached.entry(entry) : cached.remove();
      });
      rest = rest.filter((id) => !settled.includes(id));
    }
  }

  async #catchUp({ id, from, to, count }: Row, head: bigint): Promise<void> {
    const isShort = this.#prefetched.delete(id) && count < PREFETCH.events / 2 && from !== 1n;
    if (to && to < head && head - to <= MAX_GAP) {
      const page = await this.#history(id, { afterSeq: to, atLeastSeq: head, limit: Number(MAX_GAP) });
      await this.cache.change([id], (cached) => cached.page(page));
      if (page.more && page.events.length) this.heard(id, page.head);
    } else if ((to && to < head) || isShort) {
      const page = await this.#history(id, { atLeastSeq: head, limit: PREFETCH.events });
      await this.cache.change([id], async (cached) => {
        await cached.page(page);
        if (cached.row.to >= page.head) return;
        // What happened to the cached events is unknown.
        cached.log.clear();
        await cached.page(page);
      });
    }
  }

  /** Reads the events from `from` on that lie before `before`, where the cached range begins if `hasRange`. */
  async #extend(id: string, before: bigint, from: bigint, hasRange: boolean): Promise<void> {
    if (from >= before) return;
    const limit = Number(min(before - from, MAX_GAP));
    const page = await this.#history(id, { beforeSeq: hasRange ? before : undefined, limit });
    await this.cache.change([id], (cached) => cached.page(page));
  }

  async #history(conversation: string, fields: Partial<HistoryRequest>): Promise<HistoryResponse> {
    const request = {
      ...create(HistoryRequestSchema, { conversation, withDeleted: true, withErasures: true }),
      ...fields,
    };
    return readPage(this.app, request, await invoke(this.calls, Messages.method.history, request));
  }
}
