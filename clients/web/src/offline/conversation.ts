// One conversation in the cache, within one transaction: what stream events, pages, views and time do to it.
//
// Content that is deleted, vanished, expired or erased leaves the message, its edits and the inbox entry together.

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { type InboxEntry, InboxEntrySchema } from "../gen/stentor/v1/api_pb.js";
import type { HistoryResponse } from "../gen/stentor/v1/client_pb.js";
import { type ConversationView, type Event, EventKind, HiddenReason, Relation } from "../gen/stentor/v1/event_pb.js";
import { max, min } from "../numbers.js";
import { relate, withoutContent } from "../relations.js";
import * as items from "../stores/inbox-item.js";
import { firstSeq } from "../wire/record.js";
import { result, type Tables } from "./database.js";
import { clipped, type Extent, hidden, LAST_SEQ, Log, NO_EVENTS, vanishMsOf } from "./log.js";

export interface Limits {
  /** Events of one conversation; 1,000. */
  maxEvents: number;
  /** Conversations; 500. The least recently active ones go first. */
  maxConversations: number;
  /** Encoded events of all conversations; 50 MB. */
  maxBytes: number;
}

export interface Row extends Extent {
  /** An encoded `InboxEntry`. */
  entry?: Uint8Array;
  /** The latest activity, or when the application last read the history. */
  usedMs: number;
  /** The conversation's own retention; 0: none. */
  retentionMs: number;
  /** The events before this seq are gone for everybody. */
  firstSeq: bigint;
  /** As in the user's view. */
  clearedSeq: bigint;
  deleted: bigint[];
  /** A read cursor that the server has not confirmed; 0: none. */
  unsentRead: bigint;
}

/** What the rules need besides a row. */
export interface Facts extends Limits {
  user: string;
  /** By the cluster's clock. */
  nowMs: number;
  /** Of the app; 0: none. */
  retentionMs: number;
}

function retentionOf(row: Row, facts: Facts): number {
  return Math.min(row.retentionMs || Infinity, facts.retentionMs || Infinity);
}

/** The earliest time at which something of the conversation may have to go. */
export function dueMsOf(row: Row, facts: Facts): number {
  return Math.min(row.vanishMs, row.oldestMs + retentionOf(row, facts));
}

export function itemOf(row: Row, user: string): items.InboxItem | undefined {
  return row.entry && items.itemOf(fromBinary(InboxEntrySchema, row.entry), user);
}

export function entryOf({ conversation, lastMessage, lastCall, activityMs }: items.InboxItem): InboxEntry {
  return create(InboxEntrySchema, { conversation, lastMessage, lastCall, activityMs: BigInt(activityMs) });
}

export class Cached {
  readonly log: Log;
  /** Only the server knows what the events have done to the inbox entry. */
  isEntryStale = false;
  #item: items.InboxItem | undefined;

  constructor(
    private readonly tables: Tables,
    readonly row: Row,
    private readonly facts: Facts,
  ) {
    this.log = new Log(tables.events, row);
    this.#item = itemOf(row, facts.user);
  }

  static async load(tables: Tables, id: string, facts: Facts): Promise<Cached> {
    const fresh = {
      id,
      ...NO_EVENTS,
      usedMs: 0,
      retentionMs: 0,
      firstSeq: 0n,
      clearedSeq: 0n,
      deleted: [],
      unsentRead: 0n,
    };
    return new Cached(tables, (await result<Row | undefined>(tables.conversations.get(id))) ?? fresh, facts);
  }

  /** Applies time and the limit on events, and stores the row. Returns the first seq that retention has left, if it took any. */
  async save(): Promise<bigint | undefined> {
    const { row, facts } = this;
    this.#setItem(this.#item);
    const expired = dueMsOf(row, facts) <= facts.nowMs ? await this.#expire() : undefined;
    if (row.count > facts.maxEvents) await this.#keepLast(Math.ceil(0.9 * facts.maxEvents));
    row.entry = this.#item && toBinary(InboxEntrySchema, entryOf(this.#item));
    if (row.entry || row.to || row.unsentRead) this.tables.conversations.put(row, row.id);
    else this.remove();
    return expired;
  }

  /** Forgets everything. */
  remove(): void {
    this.log.clear();
    this.#item = undefined;
    this.row.unsentRead = 0n;
    for (const kind of ["shown", "participants"]) this.tables.values.delete([kind, this.row.id]);
    this.tables.conversations.delete(this.row.id);
  }

  /** Drops the oldest events until the others fit. */
  async shrink(maxBytes: number): Promise<void> {
    const { row } = this;
    while (row.bytes > maxBytes)
      await this.#keepLast(Math.min(Math.floor((row.count * maxBytes) / row.bytes), row.count - 1));
  }

  /** Takes consecutive events of the stream. After a gap only their removals count, until a catch-up closes it. */
  async stream(events: Event[]): Promise<void> {
    const { row } = this;
    for (const event of events) {
      if (this.#item) this.#update(items.afterEvent(this.#item, event, this.facts.user));
      row.usedMs = Math.max(row.usedMs, Number(event.timeMs));
      if (event.seq <= row.to) continue;
      const follows = !row.to || firstSeq(event) <= row.to + 1n;
      if (follows) await this.log.write([this.#allowed(clipped(event, row.to + 1n, LAST_SEQ))]);
      if (follows || event.erasure || [Relation.DELETED, Relation.CLEARED].includes(event.relation))
        await this.#apply(event);
    }
  }

  /** Takes an unfiltered page of history, if it touches the cached range, or ends at the head while there is none. */
  async page({ events, head }: HistoryResponse): Promise<void> {
    const [first, last, { row }] = [events[0], events.at(-1), this];
    if (!first || !last) return;
    if (row.to ? firstSeq(first) > row.to + 1n || last.seq + 1n < row.from : last.seq < head) return;
    const upto = row.to || last.seq;
    // The stream can be ahead of the response, and history does not say which messages were opened.
    const waitsForReader = events.some((event) => event.vanishAfterReadMs && !event.deleted);
    const cached = await this.log.read((waitsForReader ? last.seq : head) + 1n);
    const missed = [...events, ...cached].filter(({ seq, relation }) => relation === Relation.OPENED || seq > head);
    const lacksEdit = ({ relation, deleted, aboutSeq }: Event): boolean =>
      relation === Relation.EDIT && deleted && aboutSeq >= first.seq && aboutSeq < row.from;
    if (missed.some(lacksEdit)) return;
    const from = min(firstSeq(first), row.from || LAST_SEQ);
    const older = events.filter((event) => firstSeq(event) <= upto).map((event) => clipped(event, 0n, upto));
    const current = older.map((event) => missed.reduce((event, later) => this.#related(event, later), event));
    await this.log.write(current.map((event) => this.#allowed(event, from)));
    for (const event of current) this.#mirror(event);
    await this.stream(events.filter(({ seq }) => seq > upto));
  }

  /** Takes an entry of the inbox, and applies the cached events that it lacks. */
  async entry(entry: InboxEntry): Promise<void> {
    const [item, { row }] = [items.itemOf(entry, this.facts.user), this];
    const { head, view, details, read } = item.conversation;
    if (read >= row.unsentRead) row.unsentRead = 0n;
    this.#item = items.afterRead(item, row.unsentRead)[0];
    row.usedMs = Math.max(row.usedMs, item.activityMs);
    if (head >= row.to) row.retentionMs = Number(details?.retentionMs ?? 0);
    for (const event of await this.log.read(head + 1n))
      this.#update(items.afterEvent(this.#item, event, this.facts.user));
    const seq = item.lastMessage?.seq;
    const [last] = seq && (head < row.to || item.lastMessage?.vanishAfterReadMs) ? await this.log.read(seq, seq) : [];
    if (last) this.#mirror(last);
    if (view) await this.#hideOwn(view);
  }

  async view(view: ConversationView): Promise<void> {
    if (view.unread) this.row.unsentRead = 0n;
    if (this.#item) this.#update(items.afterView(this.#item, view));
    await this.#hideOwn(view);
  }

  read(seq: bigint, isConfirmed: boolean): void {
    const isNew = seq > (this.#item?.conversation.read ?? 0n);
    if (this.#item) this.#item = items.afterRead(this.#item, seq)[0];
    if (seq >= this.row.unsentRead && (isNew || isConfirmed)) this.row.unsentRead = isConfirmed ? 0n : seq;
  }

  /** The events before a seq are gone for everybody. */
  async expired(seq: bigint): Promise<void> {
    if (seq <= this.row.firstSeq) return;
    this.row.firstSeq = seq;
    await this.#hideUpto(seq - 1n, HiddenReason.RETENTION);
  }

  async #keepLast(count: number): Promise<void> {
    const [first] = count > 0 ? await this.log.readBack(this.row.to, count) : [];
    if (!first) return this.log.clear();
    await this.log.trim(firstSeq(first));
    await this.#hideRemoved(0n);
  }

  #update([item, isStale]: items.Update): void {
    this.#item = item;
    this.isEntryStale ||= isStale;
  }

  /** Leaves only what the user may still see in the entry, and notes its times. */
  #setItem(item: items.InboxItem | undefined): void {
    if (!item) return;
    const { row, facts } = this;
    const visible = (event: Event | undefined): Event | undefined => {
      if (!event || this.#allowed(event).hidden || Number(event.timeMs) + retentionOf(row, facts) <= facts.nowMs)
        return undefined;
      const left = vanishMsOf(event) <= facts.nowMs ? withoutContent(event) : event;
      row.oldestMs = Math.min(row.oldestMs, Number(left.timeMs) || Infinity);
      row.vanishMs = Math.min(row.vanishMs, vanishMsOf(left));
      return left;
    };
    this.#item = { ...item, lastMessage: visible(item.lastMessage), lastCall: visible(item.lastCall) };
  }

  /** The entry has a copy of the last message. */
  #mirror(event: Event): void {
    if (!event.hidden && this.#item?.lastMessage?.seq === event.seq) this.#item = { ...this.#item, lastMessage: event };
  }

  /**
   * The event, or a hidden range if it is removed. An edit keeps its content only beside its message, in the range that begins
   * at `from`: otherwise nothing would tell when it vanishes.
   */
  #allowed(event: Event, from = this.row.from || event.seq): Event {
    const [{ seq }, { firstSeq, clearedSeq, deleted }] = [event, this.row];
    if (event.hidden) return event;
    if (seq < firstSeq) return hidden(seq, seq, HiddenReason.RETENTION);
    if (seq <= clearedSeq || deleted.includes(seq)) return hidden(seq, seq, HiddenReason.NOT_FOR_YOU);
    if (event.relation !== Relation.EDIT || event.deleted) return event;
    const isOrphan = event.aboutSeq < max(max(from, firstSeq), clearedSeq + 1n) || deleted.includes(event.aboutSeq);
    return isOrphan ? withoutContent(event) : event;
  }

  #related(event: Event, later: Event): Event {
    if (event.hidden || later.seq <= event.seq) return event;
    const removes = later.relation === Relation.DELETED ? [later.aboutSeq] : (later.erasure?.contents ?? []);
    const after = relate(event, later, this.facts.user);
    return event.relation === Relation.EDIT && removes.includes(event.aboutSeq) ? withoutContent(after) : after;
  }

  /** Applies an event to the earlier ones. */
  async #apply(later: Event): Promise<void> {
    if (later.details?.retentionMs !== undefined) this.row.retentionMs = Number(later.details.retentionMs);
    // After a creation, earlier events belong to a deleted conversation with this id.
    if (later.relation === Relation.CLEARED || later.kind === EventKind.CREATED) await this.expired(later.seq);
    if (!later.aboutSeq) return;
    const item = this.#item;
    if (later.erasure && item) {
      const [lastMessage, lastCall] = [item.lastMessage, item.lastCall].map(
        (event) => event && this.#related(event, later),
      );
      this.#item = { ...item, lastMessage, lastCall };
    }
    if (later.erasure) this.tables.values.delete(["participants", this.row.id]);
    const reachesEdits = later.erasure || later.relation === Relation.DELETED;
    for (const event of await this.log.read(
      later.fromSeq || later.aboutSeq,
      reachesEdits ? LAST_SEQ : later.aboutSeq,
    )) {
      const after = this.#related(event, later);
      if (after === event) continue;
      for (const role of ["sender", "subject"] as const)
        if (event[role] && !after[role]) this.tables.values.delete(["profile", event[role]]);
      this.log.replace(event, after);
      this.#mirror(after);
    }
  }

  async #hideOwn({ clearedSeq, deleted }: ConversationView): Promise<void> {
    const { row } = this;
    const added = deleted.filter((seq) => !row.deleted.includes(seq));
    const isCleared = clearedSeq > row.clearedSeq;
    Object.assign(row, { clearedSeq, deleted });
    if (isCleared) await this.#hideUpto(clearedSeq, HiddenReason.NOT_FOR_YOU);
    if (added.length) await this.#hideRemoved(added.reduce(min));
  }

  async #hideUpto(seq: bigint, reason: HiddenReason): Promise<void> {
    const { from, to } = this.row;
    if (!to || !seq) return;
    if (seq + 1n >= from) await this.log.write([hidden(1n, min(seq, to), reason)]);
    await this.#hideRemoved(seq + 1n);
  }

  async #hideRemoved(from: bigint): Promise<void> {
    for (const event of await this.log.read(from)) {
      const allowed = this.#allowed(event);
      if (allowed !== event) this.log.replace(event, allowed);
    }
  }

  async #expire(): Promise<bigint | undefined> {
    const { row, facts } = this;
    const events = await this.log.read(0n);
    const limitMs = facts.nowMs - retentionOf(row, facts);
    const upto = events.reduce((upto, { seq, timeMs }) => (timeMs && timeMs <= limitMs ? max(upto, seq) : upto), 0n);
    if (upto) await this.log.write([hidden(1n, upto, HiddenReason.RETENTION)]);
    const [vanished, left] = [new Set<bigint>(), [] as Event[]];
    for (const event of events.filter(({ seq }) => seq > upto)) {
      const isEditOfGone = event.relation === Relation.EDIT && (vanished.has(event.aboutSeq) || event.aboutSeq <= upto);
      const goes = vanishMsOf(event) <= facts.nowMs || (isEditOfGone && !event.deleted);
      if (goes || event.deleted) vanished.add(event.seq);
      if (goes) this.log.replace(event, withoutContent(event));
      left.push(goes ? withoutContent(event) : event);
    }
    row.oldestMs = left.reduce((oldest, { timeMs }) => Math.min(oldest, Number(timeMs) || Infinity), Infinity);
    row.vanishMs = left.reduce((first, event) => Math.min(first, vanishMsOf(event)), Infinity);
    this.#setItem(this.#item);
    return upto ? upto + 1n : undefined;
  }
}
