// The user's conversations and unread counts. Pages come from `Conversations/Inbox`, and live events update them.
//
// Reads run one at a time. What arrives during a read is applied to its result again, so that an older response never undoes it.

import type { Client } from "../client.js";
import { Emitter } from "../emitter.js";
import type { StentorError } from "../error.js";
import type { InboxEntry, InboxResponse, UnreadTotal } from "../gen/stentor/v1/api_pb.js";
import type { ConversationView, Event } from "../gen/stentor/v1/event_pb.js";
import { max } from "../numbers.js";
import type { Status } from "../options.js";
import { isMessage } from "../wire/record.js";
import * as items from "./inbox-item.js";
import { type InboxFilter, InboxList, type InboxListStore } from "./inbox-list.js";
import { type InboxQuery, PAGE, type ReadPage, readEntries } from "./inbox-source.js";
import { Cell, Lazy, type ReadableStore, stable } from "./store.js";

/** As `UnreadTotal`: muted, archived and hidden conversations and message requests are not counted. */
export interface Unread {
  readonly conversations: number;
  readonly messages: number;
  /** `messages` is a lower bound. */
  readonly moreMessages: boolean;
  /** Message requests that are not declined. */
  readonly requests: number;
}

const FIRST_PAGE = 50;
/** After a reconnect, a list is read again up to this length. */
const MAX_RELOADED = 500;
const DELAY_MS = {
  entries: 150,
  vanishing: 700,
  total: 1_000,
  catchUp: 3_000,
  retry: 5_000,
  check: 60_000,
  longest: 2 ** 31 - 1,
};
const GONE = ["NOT_A_PARTICIPANT", "UNKNOWN_CONVERSATION"];

type Job = "entries" | "total" | "reload" | "check" | "due";

export class InboxStore extends Emitter<{ change: [conversations: string[]] }> {
  readonly #items = new Map<string, items.InboxItem>();
  readonly #cells = new Lazy((id) => new Cell(this.#items.get(id), () => this.#need(id)));
  readonly #lists = Object.fromEntries(
    (["all", "unread", "archived", "requests", "spaces"] as const).map((filter) => [filter, this.#newList(filter)]),
  ) as Record<InboxFilter, InboxList>;
  readonly #unread = new Cell<Unread>({ conversations: 0, messages: 0, moreMessages: false, requests: 0 }, () =>
    this.#start(),
  );
  /** The server's last total. */
  #total: UnreadTotal | undefined;
  /** Read cursors of this device that the server has not confirmed. */
  readonly #reads = new Map<string, bigint>();
  /** Conversations whose count is an estimate until the server has their read cursor. */
  readonly #estimated = new Set<string>();
  /** When an entry is read again because a message vanishes, which no event tells of; by the cluster's clock. */
  readonly #vanishing = new Map<string, number>();
  readonly #stale = new Set<string>();
  readonly #changed = new Set<string>();
  readonly #timers = new Map<Job, ReturnType<typeof setTimeout>>();
  readonly #queued = new Map<string, Promise<void>>();
  #last: Promise<void> = Promise.resolve();
  #meanwhile: (() => void)[] | undefined;
  /** During a reload: the conversations that no page has had yet. */
  #unseen = new Set<string>();
  #error: StentorError | undefined;
  /** Partial responses since the last complete reload. */
  #partials = 0;
  #clockOffsetMs = 0;
  #isStarted = false;
  #willPublish = false;
  readonly #readPage: ReadPage;

  constructor(
    private readonly client: Client,
    withFields = false,
  ) {
    super();
    this.#readPage = (query) => client.inbox({ ...query, withFields });
  }

  /** The unread total. */
  get unread(): ReadableStore<Unread> {
    return this.#unread;
  }

  list(filter: InboxFilter = "all"): InboxListStore {
    return this.#lists[filter];
  }

  /** One conversation, whichever list it is in; undefined until it is loaded, and if the user is not in it. */
  of(conversation: string): ReadableStore<items.InboxItem | undefined> {
    return this.#cells.of(conversation);
  }

  /** A conversation, if it is loaded. */
  get(conversation: string): items.InboxItem | undefined {
    return this.#items.get(conversation);
  }

  /** Loads a conversation unless it is known. Undefined if the user is not in it, or if the call failed. */
  async load(conversation: string): Promise<items.InboxItem | undefined> {
    this.#need(conversation);
    if (!this.#items.has(conversation)) await this.#readStale();
    return this.#items.get(conversation);
  }

  #newList(filter: InboxFilter): InboxList {
    const read = (isWanted: () => boolean, name: string): Promise<void> =>
      this.#queue(`${name} ${filter}`, async () => isWanted() && list.endWith(await this.#page(list.query, list.next)));
    const start = (): void => {
      this.#start();
      void read(() => list.next === undefined && !this.#error, "first");
    };
    const list: InboxList = new InboxList(filter, start, () => read(() => !!list.next, "next"));
    return list;
  }

  #need(conversation: string): void {
    this.#start();
    if (!this.#items.has(conversation)) this.#markStale(conversation);
  }

  #start(): void {
    if (this.#isStarted) return;
    this.#isStarted = true;
    const { client } = this;
    const live = (apply: () => void): void => {
      this.#meanwhile?.push(apply);
      apply();
    };
    client.on("event", (event, id) => live(() => this.#event(id, event)));
    client.on("view", ({ conversation, view }) => view && live(() => this.#view(conversation, view)));
    client.on("read", (id, seq) => this.#readHere(id, seq));
    client.on("readStored", (id, seq) => live(() => this.#readStored(id, seq)));
    client.on("skipped", (id, head) => live(() => this.#skipped(id, head)));
    client.on("expired", (id, firstSeq) => live(() => this.#expired(id, firstSeq)));
    client.on("stale", (id) => (id ? this.#items.has(id) && this.#markStale(id) : this.#reload()));
    client.on("ended", (id, { reason }) => GONE.includes(reason) && live(() => this.#ended(id)));
    client.on("status", (status) => this.#status(status));
    if (client.status.state === "online") this.#clockOffsetMs = client.status.clockOffsetMs ?? 0;
    const check = (): void => void (globalThis.document?.hidden || this.#check());
    globalThis.document?.addEventListener("visibilitychange", check);
    client.on(
      "status",
      ({ state }) => state === "closed" && globalThis.document?.removeEventListener("visibilitychange", check),
    );
    void this.#reload();
  }

  #status(status: Status): void {
    if (status.state === "closed") for (const timer of this.#timers.values()) clearTimeout(timer);
    if (status.state !== "online") return;
    this.#clockOffsetMs = status.clockOffsetMs ?? 0;
    // Until a session is up to date, it is not told of views and of reading elsewhere.
    if (status.upToDate || status.delayed || this.#error) void this.#reload();
    else this.#later("reload", DELAY_MS.catchUp, () => this.#reload());
  }

  #event(id: string, event: Event): void {
    const [item, user] = [this.#items.get(id), this.client.identity?.user ?? ""];
    if (item && event.seq > item.conversation.head) this.#expectVanishing(id, event.vanishesMs);
    if (item) this.#update(items.afterEvent(item, event, user));
    // A change to an earlier event brings no conversation into a list.
    else if (event.aboutSeq && !isMessage(event)) this.#recountSoon();
    else this.#discover(id);
  }

  #expectVanishing(id: string, atMs = 0n): void {
    if (!atMs) return;
    // The server removes the message a moment after its time.
    const dueMs = Math.max(Number(atMs), Date.now() + this.#clockOffsetMs) + DELAY_MS.vanishing;
    this.#vanishing.set(id, Math.min(dueMs, this.#vanishing.get(id) ?? Infinity));
  }

  #skipped(id: string, head: bigint): void {
    const item = this.#items.get(id);
    if (!item) this.#discover(id);
    else if (head > item.conversation.head) this.#markStale(id);
  }

  #expired(id: string, firstSeq: bigint): void {
    const item = this.#items.get(id);
    if (!item) this.#recountSoon();
    else if ((item.lastMessage?.seq ?? firstSeq) < firstSeq) this.#update([{ ...item, lastMessage: undefined }, true]);
    else if ((item.lastCall?.seq ?? firstSeq) < firstSeq) this.#update([{ ...item, lastCall: undefined }, true]);
    else if (item.unread && item.conversation.read + 1n < firstSeq) this.#markStale(id);
  }

  #view(id: string, view: ConversationView): void {
    const item = this.#items.get(id);
    const mayHaveBeenRequest = item ? item.conversation.view?.request : this.#total?.requests;
    if (view.request || mayHaveBeenRequest) this.#recountSoon(true);
    if (item) this.#update(items.afterView(item, view));
    else this.#discover(id);
  }

  #ended(id: string): void {
    this.#reads.delete(id);
    this.#recountSoon(!!this.#total?.requests);
    // The user may have been added again already.
    if (this.#items.has(id)) this.#markStale(id);
    this.#put(id, undefined);
  }

  #readHere(id: string, seq: bigint): void {
    const item = this.#items.get(id);
    this.#reads.set(id, max(seq, this.#reads.get(id) ?? 0n));
    if (item) this.#put(id, this.#withReads(item));
  }

  #readStored(id: string, seq: bigint): void {
    const item = this.#items.get(id);
    if (item) this.#update(items.afterRead(item, seq));
    if (this.#estimated.has(id)) this.#markStale(id);
    if (seq >= (this.#reads.get(id) ?? 0n)) this.#reads.delete(id);
    this.#recountSoon();
  }

  #withReads(item: items.InboxItem): items.InboxItem {
    const [after, isEstimate] = items.afterRead(item, this.#reads.get(item.id) ?? 0n);
    if (isEstimate) this.#estimated.add(item.id);
    return after;
  }

  #update([item, isStale]: items.Update): void {
    if (item !== this.#items.get(item.id)) this.#recountSoon(item.conversation.view?.request);
    this.#put(item.id, item);
    if (isStale) this.#markStale(item.id);
  }

  #put(id: string, item: items.InboxItem | undefined): void {
    if (item === this.#items.get(id)) return;
    if (item) this.#items.set(id, item);
    else this.#items.delete(id);
    this.#changed.add(id);
    this.#publishSoon();
  }

  /** Something has happened in a conversation that is not loaded. A backlog can touch thousands, so it causes a reload. */
  #discover(id: string): void {
    const { status } = this.client;
    if (status.state === "online" && (status.upToDate || status.delayed)) this.#markStale(id);
    else this.#later("reload", DELAY_MS.catchUp, () => this.#reload());
    this.#recountSoon();
  }

  #markStale(id: string): void {
    this.#stale.add(id);
    this.#later("entries", DELAY_MS.entries, () => this.#readStale());
  }

  /** While all unread conversations are loaded, their counts add up to the total. */
  #recountSoon(always = false): void {
    if (!always && !this.#lists.unread.next) return;
    this.#later("total", DELAY_MS.total, () =>
      this.#queue("total", async () => {
        this.#total = await this.client.countUnread({ allowPartial: true });
        if (this.#total.partial) this.#retryPartial();
      }),
    );
  }

  /** Notices of reading on other devices can be lost, and a block has none. */
  #check(): void {
    const unread = this.#lists.unread.getSnapshot().items.slice(0, PAGE);
    for (const { id } of unread) this.#markStale(id);
    this.#recountSoon();
  }

  #later(job: Job, delayMs: number, work: () => unknown): void {
    if (this.#timers.has(job) || this.client.status.state === "closed") return;
    const run = (): void => {
      this.#timers.delete(job);
      work();
    };
    this.#timers.set(job, setTimeout(run, Math.min(delayMs, DELAY_MS.longest)));
  }

  #cancel(job: Job): void {
    clearTimeout(this.#timers.get(job));
    this.#timers.delete(job);
  }

  /** Work that still waits is not queued twice. After a failure, everything is read again. */
  #queue(name: string, work: () => Promise<unknown>): Promise<void> {
    const waiting = this.#queued.get(name);
    if (waiting) return waiting;
    this.#last = this.#last.then(async () => {
      this.#queued.delete(name);
      try {
        await work();
      } catch (error) {
        this.#error = error as StentorError;
        if (this.client.status.state === "online") this.#later("reload", DELAY_MS.retry, () => this.#reload());
      }
      this.#publish();
    });
    this.#queued.set(name, this.#last);
    return this.#last;
  }

  /** Makes a call, and stores the entries that `entriesOf` finds in its result. */
  async #read<Result>(call: () => Promise<Result>, entriesOf: (result: Result) => InboxEntry[]): Promise<Result> {
    const meanwhile: (() => void)[] = [];
    this.#meanwhile = meanwhile;
    try {
      const result = await call();
      this.#meanwhile = undefined;
      const before = new Map<string, items.InboxItem | undefined>();
      for (const entry of entriesOf(result)) {
        const item = items.itemOf(entry, this.client.identity?.user ?? "");
        before.set(item.id, this.#items.get(item.id));
        this.#estimated.delete(item.id);
        this.#unseen.delete(item.id);
        this.#vanishing.delete(item.id);
        for (const atMs of [entry.vanishesMs, entry.lastMessage?.vanishesMs]) this.#expectVanishing(item.id, atMs);
        // The entry does not tell whether somebody has read it already. If so, it is gone within this time.
        const afterReadMs = entry.lastMessage?.vanishAfterReadMs;
        if (afterReadMs)
          this.#expectVanishing(item.id, BigInt(Math.round(Date.now() + this.#clockOffsetMs)) + afterReadMs);
        this.#put(item.id, this.#withReads(item));
      }
      for (const apply of meanwhile) apply();
      for (const [id, old] of before) {
        const item = this.#items.get(id);
        if (old && item && items.isSameItem(old, item)) this.#put(id, old);
      }
      return result;
    } finally {
      this.#meanwhile = undefined;
    }
  }

  async #page(query: InboxQuery, after = "", limit = PAGE): Promise<InboxResponse> {
    const call = (): Promise<InboxResponse> => this.#readPage({ ...query, after, limit, allowPartial: true });
    const page = await this.#read(call, ({ entries }) => entries);
    this.#total = page.unread;
    if (page.partial) this.#retryPartial();
    return page;
  }

  #retryPartial(): void {
    const delayMs = Math.min(DELAY_MS.retry * 2 ** this.#partials++, DELAY_MS.check);
    this.#later("reload", delayMs * (1 - Math.random() / 2), () => this.#reload());
  }

  #readStale(): Promise<void> {
    return this.#queue("entries", async () => {
      const all = [...this.#stale];
      this.#stale.clear();
      while (all.length) {
        const [ids, partials] = [all.splice(0, PAGE), this.#partials];
        const store = (entries: InboxEntry[]): InboxEntry[] => {
          const found = new Set(entries.map(({ conversation }) => conversation?.conversation));
          for (const id of ids) if (!found.has(id) && partials === this.#partials) this.#put(id, undefined);
          // The entry can arrive before the notice that a request was made or answered.
          const isRequest = (id: string): boolean => !!this.#items.get(id)?.conversation.view?.request;
          if (ids.some(isRequest) || entries.some((it) => it.conversation?.view?.request)) this.#recountSoon(true);
          return entries;
        };
        await this.#read(() => readEntries(this.#readPage, ids, () => this.#retryPartial()), store);
      }
    });
  }

  #reload(): Promise<void> {
    this.#cancel("reload");
    return this.#queue("reload", async () => {
      const { all, unread, archived, requests, spaces } = this.#lists;
      const partials = this.#partials;
      this.#unseen = new Set(this.#items.keys());
      await this.#reloadList(all);
      for (let [after, more] = ["", !!all.next]; more; more = !!after)
        after = (await this.#page({ favourites: true }, after)).next;
      for (const list of [unread, spaces, archived, requests]) {
        // A complete list has all entries of its subsets.
        if (!all.next && [unread, spaces].includes(list)) list.next = "";
        else if (list === requests && this.#total?.requests === 0) list.next = "";
        else if (list.cell.isActive || list === unread) await this.#reloadList(list);
        else list.next = undefined;
      }
      for (const id of this.#unseen) {
        const item = this.#items.get(id);
        const isListed = item && Object.values(this.#lists).some((list) => list.has(item));
        if (isListed || this.#cells.get(id)?.isActive) this.#markStale(id);
        else this.#put(id, undefined);
      }
      for (const [id, cell] of this.#cells) if (cell.isActive && !this.#items.has(id)) this.#markStale(id);
      this.#error = undefined;
      if (partials === this.#partials) this.#partials = 0;
    });
  }

  async #reloadList(list: InboxList): Promise<void> {
    const wanted = Math.min(list.getSnapshot().items.length, MAX_RELOADED);
    let page = await this.#page(list.query, "", list.filter === "all" && wanted <= FIRST_PAGE ? FIRST_PAGE : PAGE);
    for (let count = page.entries.length; page.next && count < wanted; count += page.entries.length)
      page = await this.#page(list.query, page.next);
    list.endWith(page);
    this.#publish();
  }

  #publishSoon(): void {
    if (this.#willPublish) return;
    this.#willPublish = true;
    queueMicrotask(() => this.#willPublish && this.#publish());
  }

  #publish(): void {
    const nowMs = Date.now() + this.#clockOffsetMs;
    let dueMs = Infinity;
    for (const item of this.#items.values()) {
      const current = items.afterTime(item, nowMs);
      if (current !== item) this.#update([current, false]);
      dueMs = Math.min(dueMs, items.dueMs(current));
    }
    for (const [id, atMs] of this.#vanishing) {
      if (atMs > nowMs) {
        dueMs = Math.min(dueMs, atMs);
        continue;
      }
      this.#vanishing.delete(id);
      this.#markStale(id);
      this.#recountSoon();
    }
    this.#willPublish = false;
    this.#cancel("due");
    if (dueMs < Infinity) this.#later("due", dueMs - nowMs, () => this.#publish());
    const [known, changed] = [[...this.#items.values()], [...this.#changed]];
    this.#changed.clear();
    for (const id of changed) this.#cells.get(id)?.set(this.#items.get(id));
    if (changed.length) this.emit("change", changed);
    for (const list of Object.values(this.#lists)) list.publish(known, this.#error, this.#partials > 0);
    this.#unread.set(stable(this.#unread.getSnapshot(), this.#count()));
    if (this.#lists.unread.getSnapshot().items.length) this.#later("check", DELAY_MS.check, () => this.#check());
  }

  #count(): Unread {
    const { conversations = 0, messages = 0n, moreMessages = false, requests = 0 } = this.#total ?? {};
    if (this.#lists.unread.next !== "") return { conversations, messages: Number(messages), moreMessages, requests };
    const counted = this.#lists.unread.getSnapshot().items.filter(({ conversation }) => !conversation.view?.muted);
    const sum = counted.reduce((sum, { unread }) => sum + unread, 0);
    return { conversations: counted.length, messages: sum, moreMessages: this.#partials > 0, requests };
  }
}
