// What can be done with one message.

import { useSignal } from "@preact/signals";
import { canForward, contentOf, type Event, forwardedFrom, text, whyUndecryptable } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import { coalesce } from "../model/coalesce.js";
import { linkTo } from "../model/links.js";
import type { Room } from "../model/room.js";
import { moment } from "../text/time.js";
import { t } from "../texts/index.js";
import { EditCard, isEditableCard } from "./cards/dialogs.js";
import { tell } from "./controls/common.js";
import { Forward } from "./controls/Forward.js";
import { Reactors } from "./controls/Reactors.js";
import { Report } from "./controls/Report.js";
import { useWriteBar } from "./controls/Sending.js";
import { EmojiPicker } from "./EmojiPicker.js";
import { toggleReaction } from "./Message.js";
import { canKeepSticker, keepStickers } from "./media/Stickers.js";
import type { MenuStep, Pane } from "./pane.js";
import { Dialog, Form, Icon, moveFocus } from "./parts.js";

const REACTIONS = "👍 ❤️ 😂 😮 😢 🙏 🎉 🔥 👀 ✅ 🤔".split(" ");

interface Props {
  pane: Pane;
  event: Event;
  onClose: () => void;
}

export function Menu({ pane }: { pane: Pane }): VNode | null {
  const menu = pane.menu.value;
  const found = menu && pane.timeline.find(menu.seq);
  const event = found && pane.room.changed(found);
  if (!menu || !event || event.deleted) return null;
  const { room } = pane;
  const onClose = (): void => {
    pane.menu.value = undefined;
  };
  switch (menu.step) {
    case "delete":
      return <Delete pane={pane} event={event} onClose={onClose} />;
    case "forward":
      return <Forward room={room} event={event} onClose={onClose} />;
    case "reactors":
      return <Reactors room={room} event={event} onClose={onClose} />;
    case "report":
      return <Report room={room} event={event} onClose={onClose} />;
    case "card":
      return <EditCard pane={pane} event={event} onClose={onClose} />;
    case "emoji":
      return (
        <EmojiPicker anchor={menu.anchor} onPick={(emoji) => toggleReaction(room, event, emoji)} onClose={onClose} />
      );
    default:
      return <Actions pane={pane} event={event} anchor={menu.anchor} onClose={onClose} />;
  }
}

function Actions({ pane, event, anchor, onClose }: Props & { anchor: Element }): VNode {
  const { room, side, thread } = pane;
  const [{ seq }, words, canWrite] = [event, t.controls, !useWriteBar(room)];
  const [conversation, isSaved] = [room.id, !!room.view.value?.saved.includes(seq)];
  const canEdit = event.sender === room.chat.user && canWrite && forwardedFrom(event) === undefined;
  const item = (label: string, work: () => unknown): VNode => (
    <button
      key={label}
      type="button"
      class="plain"
      onClick={() => Promise.resolve(onClose()).then(work).catch(room.chat.report)}
    >
      {label}
    </button>
  );
  const next = (label: string, step: MenuStep, icon?: VNode): VNode => (
    <button
      type="button"
      class={step === "delete" ? "plain danger" : "plain"}
      aria-label={icon && label}
      title={icon && label}
      onClick={() => (pane.menu.value = { seq, anchor, step })}
    >
      {icon ?? label}
    </button>
  );
  const copy = (copied: string): Promise<void> => navigator.clipboard.writeText(copied).then(() => tell(words.copied));
  return (
    <Dialog title={words.actions} anchor={anchor} onClose={onClose}>
      <div role="toolbar" aria-orientation="vertical" onKeyDown={(key) => moveFocus(key, "button")}>
        {canWrite && !thread && item(words.reply, () => pane.reply(event))}
        {!thread && item(words.openThread, () => (side.value = event.replies ? seq : event.aboutSeq || seq))}
        {canForward(event) && !whyUndecryptable(event) && next(words.forward, "forward")}
        {text(event) && item(words.copyText, () => copy(text(event)))}
        {canKeepSticker(event) && !room.isEncrypted && item(t.media.keepSticker, () => keepStickers(room, event))}
        {item(words.copyLink, () => copy(linkTo(conversation, seq)))}
        {item(isSaved ? words.unsave : words.save, () =>
          room.client.setView(isSaved ? { conversation, unsave: seq } : { conversation, save: seq }),
        )}
        {room.may("pin") &&
          item(event.pinned ? words.unpin : words.pin, () =>
            room.client.pin({ conversation, seq, remove: event.pinned }),
          )}
        {canEdit && event.content.case === "text" && item(words.edit, () => pane.edit(event))}
        {canEdit && !room.isEncrypted && isEditableCard(event) && next(words.edit, "card")}
        {event.poll?.voters && !isAnonymous(event)
          ? next(words.whoVoted, "reactors")
          : event.reactions.length > 0 && next(words.whoReacted, "reactors")}
        {event.sender && event.sender !== room.chat.user && next(t.reports.report, "report")}
        {next(words.delete, "delete")}
        {room.may("react") && (
          <div class="emoji">
            {REACTIONS.map((reaction) => item(reaction, () => toggleReaction(room, event, reaction)))}
            {next(words.moreReactions, "emoji", <Icon name="plus" />)}
          </div>
        )}
      </div>
      <small class="quiet">
        {moment(event.timeMs)}
        {!room.partner && <Receipts room={room} seq={seq} />}
      </small>
    </Dialog>
  );
}

function Delete({ pane: { room }, event, onClose }: Props): VNode {
  const about = { conversation: room.id, seq: event.seq };
  const remove = async (): Promise<void> => {
    // The chat reports a refusal.
    room.chat.stores.outgoing.delete(about).catch(() => {});
    onClose();
  };
  return (
    <Dialog title={t.controls.deleteQuestion} onClose={onClose}>
      <div class="severe">
        {(event.sender === room.chat.user || room.may("deleteMessages")) && (
          <Form action={t.controls.deleteForEverybody} onSubmit={remove} />
        )}
        <Form action={t.controls.deleteForMe} onSubmit={() => room.client.deleteForMe(about).then(onClose)}>
          <p class="quiet">{t.controls.othersKeepIt}</p>
        </Form>
      </div>
    </Dialog>
  );
}

function Receipts({ room, seq }: { room: Room; seq: bigint }): VNode {
  const words = useSignal("…");
  useEffect(() => {
    const ask = coalesce(
      async () => {
        const [count] = (await room.client.countReceipts({ conversation: room.id, seqs: [seq] })).counts;
        words.value = t.controls.receipts(count?.delivered ?? 0, room.info.value?.participants ?? 0, count?.read ?? 0);
      },
      () => (words.value = t.controls.noReceipts),
    );
    void ask();
    const timer = setInterval(ask, 2_000);
    return () => clearInterval(timer);
  }, [room, seq, words]);
  return <div>{words}</div>;
}

function isAnonymous(event: Event): boolean {
  const content = contentOf(event);
  return content?.type === "poll" && content.anonymous === true;
}
