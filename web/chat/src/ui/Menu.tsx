// What can be done with one message.

import { useSignal } from "@preact/signals";
import { type Event, text } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import { coalesce } from "../model/coalesce.js";
import type { Room } from "../model/room.js";
import { moment } from "../text/time.js";
import { toggleReaction } from "./Message.js";
import type { Pane } from "./pane.js";
import { Dialog, Form, moveFocus } from "./parts.js";

const REACTIONS = "👍 ❤️ 😂 😮 😢 🙏 🎉 🔥 👀 ✅ 🤔 👎".split(" ");

export function Menu({ pane }: { pane: Pane }): VNode | null {
  const menu = pane.menu.value;
  const event = menu && pane.timeline.find(menu.seq);
  return event ? <Actions pane={pane} event={event} anchor={menu.anchor} /> : null;
}

function Actions({ pane, event, anchor }: { pane: Pane; event: Event; anchor: Element }): VNode {
  const { room, task, side } = pane;
  const isDeleting = useSignal(false);
  const [about, isOwn] = [{ conversation: room.id, seq: event.seq }, event.sender === room.chat.user];
  const close = (): void => {
    pane.menu.value = undefined;
  };
  const item = (label: string, work: () => unknown): VNode => (
    <button
      key={label}
      type="button"
      class="plain"
      onClick={() => Promise.resolve(close()).then(work).catch(room.chat.report)}
    >
      {label}
    </button>
  );
  if (isDeleting.value) {
    return (
      <Dialog key="delete" title="Delete this message?" onClose={close}>
        <Form action="Delete for everybody" onSubmit={() => room.client.delete(about).then(close)} />
      </Dialog>
    );
  }
  return (
    <Dialog title="Message actions" anchor={anchor} onClose={close}>
      <div role="toolbar" aria-orientation="vertical" onKeyDown={(key) => moveFocus(key, "button")}>
        {room.may("send") && !pane.thread && item("Reply", () => (task.value = { kind: "reply", event }))}
        {pane.thread !== event.seq &&
          item(
            "Open thread",
            () => (side.value = pane.thread || event.replies ? event.seq : event.aboutSeq || event.seq),
          )}
        {text(event) && item("Copy text", () => navigator.clipboard.writeText(text(event)))}
        {room.may("pin") &&
          item(event.pinned ? "Unpin" : "Pin", () => room.client.pin({ ...about, remove: event.pinned }))}
        {isOwn && room.may("send") && text(event) && item("Edit", () => pane.edit(event))}
        {(isOwn || room.may("deleteMessages")) && (
          <button type="button" class="plain danger" onClick={() => (isDeleting.value = true)}>
            Delete
          </button>
        )}
        {room.may("react") && (
          <div class="emoji">
            {REACTIONS.map((reaction) => item(reaction, () => toggleReaction(room, event, reaction)))}
          </div>
        )}
      </div>
      <small class="quiet">
        {moment(event.timeMs)}
        {!room.partner && <Receipts room={room} seq={event.seq} />}
      </small>
    </Dialog>
  );
}

function Receipts({ room, seq }: { room: Room; seq: bigint }): VNode {
  const words = useSignal("…");
  useEffect(() => {
    const ask = coalesce(
      async () => {
        const [count] = (await room.client.countReceipts({ conversation: room.id, seqs: [seq] })).counts;
        words.value = `Delivered to ${count?.delivered} of ${room.info.value?.participants}, read by ${count?.read}`;
      },
      () => (words.value = "Receipts are not available"),
    );
    void ask();
    const timer = setInterval(ask, 2_000);
    return () => clearInterval(timer);
  }, [room, seq, words]);
  return <div>{words}</div>;
}
