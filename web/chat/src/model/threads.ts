// The threads of a conversation whose replies stay out of its main list.

import { type Event, isMessage, isThreadOnly, type Timeline } from "@stentor/client";

/** Of the threads with the latest replies, so many are checked for unread ones. */
const CHECKED = 20;

export interface Thread {
  seq: bigint;
  /** Its first message, if that is loaded and the user sees it. */
  root: Event | undefined;
  last: Event;
  unread: number;
  /** An unread reply that mentions the user. */
  mention: Event | undefined;
}

/** A vanished message leaves no row, unless it has a thread. */
export function hasVanished(event: Event): boolean {
  return isMessage(event) && event.deleted && event.vanishesMs > 0n && !event.replies;
}

/** What the user had not read when the conversation was opened. */
export interface Arrival {
  read: bigint;
  /** Replies with mentions, which can lie far behind the loaded events. */
  mentions: readonly Event[];
  /** How far the user has read threads since, by their first message. */
  threads: ReadonlyMap<bigint, bigint>;
}

/** The threads of the loaded replies, the latest first. */
export function threadsOf(timeline: Timeline, arrival: Arrival, isMention: (event: Event) => boolean): Thread[] {
  const all = new Map(timeline.hiddenReplies);
  const early = new Set(arrival.mentions.map(({ aboutSeq }) => aboutSeq));
  for (const { aboutSeq, seq } of arrival.mentions) {
    // The timeline's copy follows deletions and vanishing.
    const reply = all.has(aboutSeq) ? undefined : timeline.find(seq);
    if (reply) all.set(aboutSeq, reply.deleted || reply.hidden ? [] : [reply]);
  }
  // The server leaves replies out of the pages, so an earlier thread is known only by its first message.
  const roots = timeline.events.filter(({ seq, replies }) => replies > 0 && !all.has(seq));
  for (const { seq, repliedSeq } of roots.slice(-CHECKED)) {
    const last = timeline.find(repliedSeq);
    if (last && isThreadOnly(last) && !last.deleted) all.set(seq, [last]);
  }
  return [...all]
    .filter(([, replies]) => replies.length)
    .map(([seq, replies]) => ({ seq, replies, last: replies.at(-1) as Event }))
    .sort((a, b) => Number(b.last.seq - a.last.seq))
    .filter(({ seq }, at) => at < CHECKED || early.has(seq))
    .map(({ seq, replies, last }) => {
      const found = timeline.find(seq);
      const root = found?.hidden ? undefined : found;
      const read = arrival.threads.get(seq) ?? 0n;
      // The server counts only for a first message that the user sees.
      const isNew = (reply: Event): boolean => reply.seq > read && (!!root || reply.seq > arrival.read);
      const unread = root ? root.unreadReplies : found ? replies.filter(isNew).length : 0;
      const candidates = [...arrival.mentions.filter(({ aboutSeq }) => aboutSeq === seq), ...replies.slice(-unread)];
      const mention = unread ? candidates.find((reply) => isNew(reply) && isMention(reply)) : undefined;
      return { seq, root, last, unread, mention };
    });
}
