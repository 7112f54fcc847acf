// Where messages are written and edited. What cannot be sent stays in it.

import { create } from "@bufbuild/protobuf";
import { useSignal } from "@preact/signals";
import { EventSchema, type Message, text } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import { compose, trimmed } from "../model/compose.js";
import type { Draft } from "../model/draft.js";
import { markUnsaved } from "../model/lasting.js";
import { SendOptions, useWriteBar } from "./controls/Sending.js";
import { Unsent } from "./controls/Unsent.js";
import { AttachButton, QuickButtons } from "./media/Attach.js";
import { Recorder } from "./media/Recorder.js";
import { DropZone, TrayView, trayOf } from "./media/Tray.js";
import "../styles/composer.css";
import { isSame } from "../text/markup.js";
import { summary } from "../text/words.js";
import { t } from "../texts/index.js";
import { Body } from "./Body.js";
import { Keyboard, KeysToggle, MenuButton, mayBePrivate, StartBar, sendCommand, useKeys } from "./bots/Composing.js";
import { PollDialog } from "./dialogs.js";
import { Entry } from "./Entry.js";
import { type Pane, useTimeline } from "./pane.js";
import { IconButton } from "./parts.js";

export function Composer({ pane }: { pane: Pane }): VNode {
  const { room } = pane;
  const [task, isAsking] = [pane.task.value, useSignal(false)];
  useTimeline(pane.timeline);
  const keys = useKeys(pane);
  const draft = task?.kind === "edit" ? task.draft : room.writing(pane.thread).draft;
  const about = task?.event.seq ? pane.timeline.find(task.event.seq) : task?.event;
  // An edit is kept in memory only.
  useEffect(() => markUnsaved(pane.task, task?.kind === "edit"), [pane.task, task]);
  const bar = useWriteBar(room);
  if (bar) return <ReadOnly pane={pane} draft={draft} why={bar} />;
  const later = (): Exclude<Message, string> => {
    const message = compose(room, draft, task);
    const files = trayOf(pane).ids();
    if (!message.text && !files.length) throw new Error(t.controls.writeFirst);
    if (mayBePrivate(room, draft.text.value.trim())) throw new Error(t.bots.onlyText);
    return { ...message, files, replyTo: task?.event.seq };
  };
  const clear = (): void => {
    trayOf(pane).clear();
    draft.write("");
    pane.task.value = undefined;
  };
  return (
    <div class="composer">
      <StartBar pane={pane} />
      {task && (
        <div class="strip">
          <span>
            <strong class="accent">{task.kind === "reply" ? t.composer.replyingTo : t.composer.editing}</strong>{" "}
            <bdi>{about && summary(about, room.chat.people.label)}</bdi>
          </span>
          <IconButton icon="close" label={t.core.cancel} onClick={() => (pane.task.value = undefined)} />
        </div>
      )}
      <Formatting pane={pane} draft={draft} />
      <DropZone pane={pane} />
      <TrayView pane={pane} />
      <Recorder pane={pane} />
      <div class="entry">
        <AttachButton pane={pane} onPoll={pane.thread ? undefined : () => (isAsking.value = true)} />
        {!pane.thread && <IconButton icon="poll" label={t.composer.newPoll} onClick={() => (isAsking.value = true)} />}
        <Entry
          pane={pane}
          draft={draft}
          hint={keys?.isOpen ? keys.keyboard.placeholder : ""}
          onSubmit={() => submit(pane, draft)}
        >
          <MenuButton room={room} />
          {keys && <KeysToggle room={room} keys={keys} />}
          {task?.kind !== "edit" && <QuickButtons pane={pane} isEmpty={!draft.text.value} />}
          {task?.kind !== "edit" && <SendOptions pane={pane} message={later} onScheduled={clear} />}
        </Entry>
      </div>
      {keys?.isOpen && <Keyboard pane={pane} draft={draft} keys={keys} />}
      {isAsking.value && <PollDialog pane={pane} onClose={() => (isAsking.value = false)} />}
    </div>
  );
}

/** The draft stays on the screen, and returns to the text box when the user may write again. */
function ReadOnly({ pane: { task }, draft, why }: { pane: Pane; draft: Draft; why: string }): VNode {
  const discard = (): void => {
    draft.write("");
    task.value = undefined;
  };
  return (
    <div class="composer note">
      {draft.text.value && <Unsent text={draft.text.value} onDiscard={discard} />}
      <p>
        {why !== t.encryption.cannotWrite && t.composer.readOnly} <small>{why}</small>
      </p>
    </div>
  );
}

/** Shows the message whenever it would differ from what was typed, and lets the user send the text as it stands. */
function Formatting({ pane: { room, task }, draft }: { pane: Pane; draft: Draft }): VNode | null {
  if (draft.original) return null;
  const formatted = compose(room, draft, task.value, false);
  if (formatted.text === trimmed(draft.text.value)) return null;
  const isVerbatim = draft.isVerbatim.value;
  const { kind, entities, text } = isVerbatim ? compose(room, draft, task.value) : formatted;
  const event = create(EventSchema, { kind, entities, sender: room.chat.user, content: { case: "text", value: text } });
  return (
    <section class="formatting" aria-label={t.composer.preview}>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a long preview scrolls, also by keys */}
      <div tabIndex={0}>
        <Body room={room} event={event} />
      </div>
      <label>
        <input type="checkbox" checked={isVerbatim} onChange={() => (draft.isVerbatim.value = !isVerbatim)} />
        {t.composer.asTyped}
      </label>
    </section>
  );
}

function submit(pane: Pane, draft: Draft): void {
  const { room } = pane;
  const task = pane.task.value;
  const { kind, ...words } = compose(room, draft, task);
  const tray = trayOf(pane);
  const hasFiles = (task?.kind === "edit" ? task.event.files : tray.items.value).length > 0;
  if ((!words.text && !hasFiles) || room.chat.status.value.state === "closed") return;
  const [bytes, most] = [new TextEncoder().encode(words.text).length, room.info.value?.maxBodyBytes || Infinity];
  const typed = draft.text.value.trim();
  const isForBot = task?.kind !== "edit" && mayBePrivate(room, typed);
  if (bytes > most) {
    room.chat.report(t.composer.tooLong(bytes, most));
  } else if (isForBot && hasFiles) {
    room.chat.report(t.bots.onlyText);
  } else if (task?.kind !== "edit") {
    const replyTo = task?.event.seq;
    const message = pane.prepare({ ...words, kind, replyTo });
    if (hasFiles)
      tray.send((isFirst) => pane.prepare(isFirst ? { ...words, kind, replyTo } : { replyTo }), draft.text.value);
    else if (!isForBot) room.send(message);
    pane.sent();
    draft.write("");
    if (isForBot) void sendCommand(pane, draft, typed, () => room.send(message));
    pane.task.value = undefined;
    pane.scroller.toEnd();
  } else if (isSame(words, { text: text(task.event), entities: task.event.entities })) {
    pane.task.value = undefined;
  } else {
    pane.task.value = undefined;
    const clientId = crypto.randomUUID();
    const isKept = (): boolean => room.outcomes.refused.some(({ send }) => send.clientId === clientId);
    // An edit replaces all custom fields. A refused one stays below the messages; one that was never queued returns to the box.
    const { seq, fields } = task.event;
    room.chat.stores.outgoing
      .edit({ conversation: room.id, seq, clientId, fields, ...words }, seq ? undefined : task.event)
      .catch(({ reason }) => {
        if (reason !== "CANCELLED" && !isKept()) pane.task.value ??= task;
      });
  }
}
