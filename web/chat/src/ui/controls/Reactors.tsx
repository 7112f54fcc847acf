// Who has reacted to a message, or voted in a poll.

import { useSignal } from "@preact/signals";
import { contentOf, type Event } from "@stentor/client";
import type { VNode } from "preact";
import { useCallback } from "preact/hooks";
import type { Room } from "../../model/room.js";
import { t } from "../../texts/index.js";
import { Dialog } from "../parts.js";
import { Paged } from "./common.js";
import { PersonLine } from "./PersonLine.js";

const PAGE = 50;

export function Reactors({ room, event, onClose }: { room: Room; event: Event; onClose: () => void }): VNode {
  const filter = useSignal<{ reaction?: string; choice?: number }>({});
  const [{ reaction, choice }, { seq }, content] = [filter.value, event, contentOf(event)];
  const options = content?.type === "poll" ? content.options : [];
  const load = useCallback(
    async (after: string) => {
      const request = { conversation: room.id, seq, reaction, choice, after, limit: PAGE };
      const { reactions, next } = await room.client.listReactions(request);
      return { items: reactions, next };
    },
    [room, seq, reaction, choice],
  );
  const chip = (label: string, count: number | undefined, wanted: typeof filter.value): VNode => (
    <button
      key={JSON.stringify(wanted)}
      type="button"
      aria-pressed={wanted.reaction === reaction && wanted.choice === choice}
      onClick={() => (filter.value = wanted)}
    >
      <bdi>{label.slice(0, 40)}</bdi> {count}
    </button>
  );
  const row = (one: { user: string; reaction: string; choice?: number }): VNode => (
    <PersonLine key={`${one.user}/${one.choice}/${one.reaction}`} chat={room.chat} user={one.user}>
      <bdi class="answer">{one.choice === undefined ? one.reaction : options[one.choice]?.slice(0, 40)}</bdi>
    </PersonLine>
  );
  return (
    <Dialog title={options.length ? t.controls.whoVoted : t.controls.whoReacted} onClose={onClose}>
      <div class="chips filters">
        {chip(t.controls.all, undefined, {})}
        {event.reactions.map(({ reaction, count }) => chip(reaction, count, { reaction }))}
        {event.poll?.votes.map((count, choice) => count > 0 && chip(options[choice] ?? "", count, { choice }))}
      </div>
      <Paged load={load} row={row} empty={t.controls.nobody} />
    </Dialog>
  );
}
