// The cached events of one conversation, within one transaction.
//
// They cover the seqs from `from` to `to` without a gap, and every change up to `to` is applied to them. A hidden range is one
// record, under its last seq. What lies outside is "not loaded", which is never shown as hidden.

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { type Event, EventSchema, type HiddenReason } from "../gen/stentor/v1/event_pb.js";
import { firstSeq } from "../wire/record.js";
import { result } from "./database.js";

export const LAST_SEQ = 2n ** 64n - 1n;

/** The part of a conversation's row that describes its events. */
export interface Extent {
  readonly id: string;
  /** Both are 0 while there are no events. */
  from: bigint;
  to: bigint;
  count: number;
  bytes: number;
  /** Lower bounds of the events' times, and of the times at which they vanish. */
  oldestMs: number;
  vanishMs: number;
}

export const NO_EVENTS = { from: 0n, to: 0n, count: 0, bytes: 0, oldestMs: Infinity, vanishMs: Infinity };

export function hidden(from: bigint, to: bigint, reason: HiddenReason): Event {
  return create(EventSchema, { seq: to, hidden: { from, to, reason } });
}

/** The part of an event or a hidden range from `from` to `to`. They must overlap. */
export function clipped(event: Event, from: bigint, to: bigint): Event {
  if (!event.hidden || (event.hidden.from >= from && event.seq <= to)) return event;
  return hidden(
    event.hidden.from > from ? event.hidden.from : from,
    event.seq < to ? event.seq : to,
    event.hidden.reason,
  );
}

export function vanishMsOf(event: Event | undefined): number {
  return (event && !event.deleted && Number(event.vanishesMs)) || Infinity;
}

export class Log {
  constructor(
    private readonly table: IDBObjectStore,
    private readonly extent: Extent,
  ) {}

  /** The first `limit` events that overlap the range, ascending. */
  async read(from: bigint, to: bigint = LAST_SEQ, limit?: number): Promise<Event[]> {
    if (from > to) return [];
    const records: Uint8Array[] = await result(this.table.getAll(this.#range(from, to), limit));
    const events = records.map((record) => fromBinary(EventSchema, record));
    if (events.length === limit || to >= this.extent.to || events.at(-1)?.seq === to) return events;
    const [next] = await this.read(to + 1n, LAST_SEQ, 1);
    return next && firstSeq(next) <= to ? [...events, next] : events;
  }

  /** The last `limit` events up to a seq, ascending. */
  async readBack(to: bigint, limit: number): Promise<Event[]> {
    const keys = (await result(this.table.getAllKeys(this.#range(0n, to)))) as [string, string][];
    const first = keys.at(-limit)?.[1];
    return (await this.read(first ? BigInt(`0x${first}`) : 0n, to)).slice(-limit);
  }

  /** Stores consecutive events in place of those with their seqs. They must touch the range, unless it is empty. */
  async write(events: Event[]): Promise<void> {
    const [first, last, { extent }] = [events[0], events.at(-1), this];
    if (!first || !last) return;
    const [from, to] = [firstSeq(first), last.seq];
    if (from <= extent.to && to >= extent.from) await this.#remove(from, to);
    for (const event of events) this.#put(event);
    if (!extent.to || from < extent.from) extent.from = from;
    if (to > extent.to) extent.to = to;
  }

  /** Replaces an event that was read. */
  replace(before: Event, after: Event): void {
    this.#discount(before);
    this.#put(after);
  }

  /** Forgets the events before a seq, which must not be above `to`. */
  async trim(seq: bigint): Promise<void> {
    if (seq <= this.extent.from) return;
    await this.#remove(this.extent.from, seq - 1n);
    this.extent.from = seq;
  }

  clear(): void {
    this.table.delete(this.#range(0n, LAST_SEQ));
    Object.assign(this.extent, NO_EVENTS);
  }

  async #remove(from: bigint, to: bigint): Promise<void> {
    const removed = await this.read(from, to);
    this.table.delete(this.#range(from, to));
    for (const event of removed) {
      this.#discount(event);
      if (firstSeq(event) < from) this.#put(clipped(event, 0n, from - 1n));
      if (event.seq > to) this.#put(clipped(event, to + 1n, LAST_SEQ));
    }
  }

  #put(event: Event): void {
    const [record, { extent }] = [toBinary(EventSchema, event), this];
    this.table.put(record, this.#key(event.seq));
    extent.count++;
    extent.bytes += record.length;
    extent.oldestMs = Math.min(extent.oldestMs, Number(event.timeMs) || Infinity);
    extent.vanishMs = Math.min(extent.vanishMs, vanishMsOf(event));
  }

  #discount(event: Event): void {
    this.extent.count--;
    this.extent.bytes -= toBinary(EventSchema, event).length;
  }

  /** A key cannot be a bigint, and a restore takes seqs beyond what a number holds. */
  #key(seq: bigint): [string, string] {
    return [this.extent.id, seq.toString(16).padStart(16, "0")];
  }

  #range(from: bigint, to: bigint): IDBKeyRange {
    return IDBKeyRange.bound(this.#key(from), this.#key(to));
  }
}
