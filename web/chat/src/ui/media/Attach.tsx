// The composer's buttons for files, recordings, stickers and locations.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import { Recording } from "../../model/recording.js";
import { t } from "../../texts/index.js";
import { EventDialog, TasksDialog } from "../cards/dialogs.js";
import type { Pane } from "../pane.js";
import { Dialog, Icon, IconButton, type IconName, moveFocus, PopupButton } from "../parts.js";
import { LocationDialog } from "./Location.js";
import { StickerPicker } from "./Stickers.js";
import { trayOf } from "./Tray.js";

export function AttachButton({ pane, onPoll }: { pane: Pane; onPoll?: () => void }): VNode {
  const [button, input] = [useRef<Element | null>(null), useRef<HTMLInputElement>(null)];
  const [open, tray] = [useSignal<"menu" | "stickers" | "location" | "tasks" | "event" | "">(""), trayOf(pane)];
  const [anchor, close] = [button.current as Element, (): unknown => (open.value = "")];
  const item = (icon: IconName, label: string, work: () => unknown): VNode => (
    <button type="button" class="plain attach-item" onClick={() => [close(), work()]}>
      <Icon name={icon} /> {label}
    </button>
  );
  const onPicked = (picker: HTMLInputElement): void => {
    tray.add([...(picker.files ?? [])]);
    picker.value = "";
    if (!matchMedia("(pointer: coarse)").matches) picker.parentElement?.querySelector("textarea")?.focus();
  };
  return (
    <>
      <PopupButton
        icon="attach"
        label={t.media.attach}
        onOpen={(at) => ([button.current, open.value] = [at, "menu"])}
      />
      <input ref={input} type="file" multiple hidden onChange={({ currentTarget }) => onPicked(currentTarget)} />
      {open.value === "menu" && (
        <Dialog title={t.media.attach} anchor={anchor} onClose={() => open.value === "menu" && close()}>
          <div role="toolbar" aria-orientation="vertical" onKeyDown={(key) => moveFocus(key, "button")}>
            {item("file", t.media.chooseFiles, () => input.current?.click())}
            {item("sticker", t.media.stickerOrGif, () => (open.value = "stickers"))}
            {item("microphone", t.core.voice, () => (tray.recording.value ??= new Recording("voice")))}
            {item("camera", t.media.videoMessage, () => (tray.recording.value ??= new Recording("video")))}
            {item("place", t.media.location, () => (open.value = "location"))}
            {onPoll && item("poll", t.media.poll, onPoll)}
            {!pane.room.isEncrypted && item("tasks", t.cards.tasks.name, () => (open.value = "tasks"))}
            {!pane.room.isEncrypted && item("calendar", t.cards.event.name, () => (open.value = "event"))}
          </div>
        </Dialog>
      )}
      {open.value === "stickers" && <StickerPicker pane={pane} anchor={anchor} onClose={close} />}
      {open.value === "location" && <LocationDialog pane={pane} onClose={close} />}
      {open.value === "tasks" && <TasksDialog pane={pane} onClose={close} />}
      {open.value === "event" && <EventDialog pane={pane} onClose={close} />}
    </>
  );
}

/** Where the composer is narrow, the microphone takes the place of the send button while there is nothing to send. */
export function QuickButtons({ pane, isEmpty }: { pane: Pane; isEmpty: boolean }): VNode {
  const [anchor, tray] = [useSignal<Element | undefined>(undefined), trayOf(pane)];
  return (
    <span class={`quick ${isEmpty && !tray.items.value.length ? "idle" : ""}`}>
      <PopupButton
        icon="sticker"
        label={t.media.stickersAndGifs}
        class="round sticker-button"
        onOpen={(button) => (anchor.value = button)}
      />
      <IconButton
        icon="microphone"
        label={t.media.recordVoice}
        onClick={() => (tray.recording.value ??= new Recording("voice"))}
      />
      {anchor.value && <StickerPicker pane={pane} anchor={anchor.value} onClose={() => (anchor.value = undefined)} />}
    </span>
  );
}
