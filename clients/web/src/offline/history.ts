// Pages of history from the cache.

import { create } from "@bufbuild/protobuf";
import { type HistoryRequest, type HistoryResponse, HistoryResponseSchema } from "../gen/stentor/v1/client_pb.js";
import { type Event, Relation } from "../gen/stentor/v1/event_pb.js";
import { min } from "../numbers.js";
import { isFolded } from "../relations.js";
import { firstSeq, isMessage } from "../wire/record.js";
import type { Cached } from "./conversation.js";
import { clipped, LAST_SEQ } from "./log.js";

const MAX_REPLIES = 100;

/** Whether the request sees events as the stream does, and so as the cache has them. */
function isLikeStream({ withDeleted, withErasures, held }: HistoryRequest): boolean {
  return withDeleted && withErasures && !held;
}

/** Whether the response is about a consecutive range of the events that the cache keeps. */
export function isRange(request: HistoryRequest): boolean {
  return isLikeStream(request) && !request.thread && request.aroundMs === undefined && !request.seqs.length;
}

/** Whether a page has every event of its range. A folded range looks like one that is withheld from the reader. */
export function isComplete({ messagesOnly, folded }: HistoryRequest, { events }: HistoryResponse): boolean {
  return !messagesOnly && !(folded && events.some(isFolded));
}

/** Undefined if the cache cannot tell. It folds nothing and keeps the replies of threads. */
export async function readHistory(cached: Cached, request: HistoryRequest): Promise<HistoryResponse | undefined> {
  const page = await readEvents(cached, request);
  if (!page || !request.messagesOnly) return page;
  const [first, last] = page.more ? [page.events[0], page.events.at(-1)] : [];
  if (request.afterSeq !== undefined) page.newerSeq = last?.seq ?? 0n;
  else page.olderSeq = first ? firstSeq(first) : 0n;
  return { ...page, events: page.events.filter(isMessage) };
}

/** A page ends early, with `more`, where the cached range does. */
async function readEvents({ row, log }: Cached, request: HistoryRequest): Promise<HistoryResponse | undefined> {
  const { afterSeq, beforeSeq, thread, seqs } = request;
  const isUnsupported = request.linearizable || request.aroundMs !== undefined;
  if (!row.to || isUnsupported || !isLikeStream(request) || request.atLeastSeq > row.to) return undefined;
  if (afterSeq !== undefined && beforeSeq !== undefined) return undefined;
  const page = (events: Event[], more: boolean): HistoryResponse =>
    create(HistoryResponseSchema, { events, more, head: row.to });
  const [from, to] = [(afterSeq ?? 0n) + 1n, min((beforeSeq ?? LAST_SEQ) - 1n, row.to)];
  if (seqs.length) {
    if (seqs.some((seq) => seq < row.from || seq > row.to)) return undefined;
    return page(
      (await log.read(seqs.reduce(min))).filter((event) => !event.hidden && seqs.includes(event.seq)),
      false,
    );
  }
  if (thread) {
    if (thread < row.from || thread > row.to) return undefined;
    const isReply = (event: Event): boolean => event.relation === Relation.REPLY && event.aboutSeq === thread;
    const replies = (await log.read(from, to)).filter(isReply);
    const limit = Math.min(request.limit || MAX_REPLIES, MAX_REPLIES);
    return page(afterSeq === undefined ? replies.slice(-limit) : replies.slice(0, limit), replies.length > limit);
  }
  if (from > to) return page([], false);
  if ((afterSeq === undefined ? to : from) < row.from) return undefined;
  const limit = request.limit || row.count;
  const read = await (afterSeq === undefined ? log.readBack(to, limit) : log.read(from, to, limit));
  const events = read.map((event) => clipped(event, from, to));
  const [first, last] = [events[0], events.at(-1)];
  return first && last && page(events, afterSeq === undefined ? firstSeq(first) > 1n : last.seq < to);
}
