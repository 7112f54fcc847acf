// The user's saved messages of all conversations, the newest first.

import { useSignal } from "@preact/signals";
import { type Event, Relation } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect, useMemo } from "preact/hooks";
import type { Chat } from "../../model/chat.js";
import { showMessage } from "../../model/links.js";
import { moment } from "../../text/time.js";
import { summary } from "../../text/words.js";
import { t } from "../../texts/index.js";
import { Dialog, IconButton } from "../parts.js";
import { Paged, useIsAhead } from "./common.js";

const PAGE = 50;
const SEQS_PER_CALL = 100;

interface Entry {
  conversation: string;
  /** Of a conversation that is no direct one. */
  title: string;
  seq: bigint;
  /** Missing if it has expired or was cleared. */
  event: Event | undefined;
}

async function readAll({ client }: Chat): Promise<Entry[]> {
  const entries: Entry[] = [];
  let after = "";
  do {
    const page = await client.list({ after });
    for (const { conversation, view, details } of page.conversations) {
      for (let seqs = view?.saved ?? []; seqs.length;) {
        const asked = seqs.slice(0, SEQS_PER_CALL);
        const { events, newerSeq } = await client.history({ conversation, seqs: asked });
        // Long messages fill a page early.
        const read = newerSeq ? asked.filter((seq) => seq <= newerSeq) : asked;
        const title = details?.title ?? "";
        for (const seq of read)
          entries.push({ conversation, title, seq, event: events.find((one) => one.seq === seq) });
        seqs = seqs.slice(Math.max(read.length, 1));
      }
    }
    after = page.next;
  } while (after);
  return entries.sort((a, b) => Number(b.event?.timeMs ?? 0) - Number(a.event?.timeMs ?? 0));
}

export function Saved({ chat, onClose }: { chat: Chat; onClose: () => void }): VNode {
  const load = useMemo(() => {
    let all: Entry[] = [];
    return async (after: string): Promise<{ items: Entry[]; next: string }> => {
      if (!after) all = await readAll(chat);
      const end = Number(after) + PAGE;
      return { items: all.slice(Number(after), end), next: end < all.length ? String(end) : "" };
    };
  }, [chat]);
  const row = (entry: Entry): VNode => (
    <Row key={`${entry.seq} ${entry.conversation}`} chat={chat} entry={entry} onClose={onClose} />
  );
  return (
    <Dialog title={t.controls.savedMessages} onClose={onClose}>
      <Paged load={load} row={row} empty={t.controls.noSaved} />
    </Dialog>
  );
}

function Row({ chat, entry, onClose }: { chat: Chat; entry: Entry; onClose: () => void }): VNode | null {
  const { conversation, seq, event } = entry;
  const [isRemoved, isDeleted] = [useSignal(false), useSignal(false)];
  const hasVanished = !useIsAhead(Number(event?.vanishesMs ?? 0)) && !!event?.vanishesMs;
  useEffect(
    () =>
      chat.client.on("event", ({ relation, aboutSeq }, of) => {
        if (of === conversation && relation === Relation.DELETED && aboutSeq === seq) isDeleted.value = true;
      }),
    [chat, conversation, seq, isDeleted],
  );
  if (isRemoved.value) return null;
  const { label: name } = chat.people;
  const open = (): void => {
    onClose();
    void showMessage(chat, { conversation, seq });
  };
  const remove = (): unknown =>
    chat.client.setView({ conversation, unsave: seq }).then(() => (isRemoved.value = true), chat.report);
  const words = event && !hasVanished && !isDeleted.value ? summary(event, name) : t.controls.gone;
  return (
    <li class="row">
      <button type="button" class="plain lines" onClick={open}>
        <span class="line">
          <strong>
            <bdi>{entry.title || chat.room(conversation).title}</bdi>
          </strong>
          <small class="quiet">{event && moment(event.timeMs)}</small>
        </span>
        <span dir="auto">{event ? t.controls.said(name(event.sender), words) : words}</span>
      </button>
      <IconButton icon="close" label={t.controls.unsave} onClick={remove} />
    </li>
  );
}
