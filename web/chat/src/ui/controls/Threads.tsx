// Threads as the main list shows them: a summary below their first message, a strip for unread ones, and a panel of all.

import { type Event, isThreadOnly } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import { mentions } from "../../model/room.js";
import { type Thread, threadsOf } from "../../model/threads.js";
import { brief } from "../../text/time.js";
import { summary } from "../../text/words.js";
import { t } from "../../texts/index.js";
import { type Pane, useTimeline } from "../pane.js";
import { Avatar, IconButton } from "../parts.js";

const REPLIERS = 3;

function useThreads({ timeline, room, arrival }: Pane): Thread[] {
  useTimeline(timeline);
  const { user } = room.chat;
  return threadsOf(timeline, arrival.value, (event) => event.sender !== user && mentions(event, user));
}

function open(pane: Pane, { seq, mention }: Thread): void {
  pane.show({ seq: mention?.seq ?? seq, thread: seq });
}

export function ThreadSummary({ pane, event }: { pane: Pane; event: Event }): VNode {
  const { room, timeline } = pane;
  useTimeline(timeline);
  const known = timeline.hiddenReplies.get(event.seq) ?? [];
  const found = known.at(-1)?.seq === event.repliedSeq ? undefined : timeline.find(event.repliedSeq);
  const replies = found && !found.hidden ? [...known, found] : known;
  const last = replies.at(-1);
  const repliers = [...new Set(replies.map(({ sender }) => sender).reverse())].slice(0, REPLIERS);
  // Quoted replies stand in the main list, and are read there.
  const isNew = event.unreadReplies > 0 && (replies.some(isThreadOnly) || event.repliedSeq > room.unread.read.value);
  return (
    <span class="thread-summary">
      <button type="button" class="accent" onClick={() => (pane.side.value = event.seq)}>
        {repliers.map((user) => (
          <Avatar key={user} id={user} name={room.chat.people.name(user)} />
        ))}
        {isNew ? (
          <strong>{t.controls.newReplies(event.replies, event.unreadReplies)}</strong>
        ) : (
          t.core.replies(event.replies)
        )}
      </button>
      {last && <small class="quiet">{t.controls.lastReply(brief(last.timeMs))}</small>}
    </span>
  );
}

/** The conversation's badge ends with its main list, so unread replies are pointed out here. */
export function UnreadThreads({ pane }: { pane: Pane }): VNode | null {
  const unread = useThreads(pane).filter(({ seq, unread }) => unread > 0 && seq !== pane.side.value);
  const roots = unread.map(({ seq }) => seq).join();
  // Other devices do not tell what they have read of a thread.
  useEffect(() => {
    const refresh = (): void => {
      for (const seq of roots.split(",").filter(Boolean)) void pane.timeline.refresh(BigInt(seq));
    };
    addEventListener("focus", refresh);
    return () => removeEventListener("focus", refresh);
  }, [pane, roots]);
  const [first] = unread;
  if (!first) return null;
  const show = (): void => {
    if (unread.length > 1) pane.side.value = "threads";
    else open(pane, first);
  };
  const markAll = (): void => {
    for (const { seq, root, last } of unread) pane.readThread(seq, root?.repliedSeq || last.seq);
  };
  return (
    <div class="strip">
      <button type="button" class="plain accent" onClick={show}>
        {unread.some(({ mention }) => mention) ? t.controls.mentionedInThread : t.controls.unreadThreads(unread.length)}
      </button>
      <IconButton icon="tick" label={t.controls.markThreadsRead} onClick={markAll} />
    </div>
  );
}

export function ThreadList({ pane }: { pane: Pane }): VNode {
  const [threads, { label: name }] = [useThreads(pane), pane.room.chat.people];
  const said = (event: Event): string => t.controls.said(name(event.sender), summary(event, name));
  return (
    <div class="stack">
      {!threads.length && <p class="note">{t.controls.noThreads}</p>}
      {threads.map((thread) => (
        <button key={String(thread.seq)} type="button" class="lines thread-entry" onClick={() => open(pane, thread)}>
          <span class="line">
            <strong dir="auto">{thread.root ? said(thread.root) : t.controls.earlierMessage}</strong>
            <small class="quiet">{brief(thread.last.timeMs)}</small>
          </span>
          <span class="line">
            <span class="quiet" dir="auto">
              {said(thread.last)}
            </span>
            {thread.mention && (
              <span class="badge" role="img" aria-label={t.controls.mentionsYou}>
                @
              </span>
            )}
            {thread.unread > 0 && <span class="badge">{thread.unread}</span>}
          </span>
        </button>
      ))}
    </div>
  );
}
