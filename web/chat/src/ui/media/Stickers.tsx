// The picker of stickers and GIFs: the user's own, and those that everybody has.

import { useSignal } from "@preact/signals";
import { canForward, type Event, FileKind } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { mediaOf, uploadProblem } from "../../model/attachments.js";
import type { Room } from "../../model/room.js";
import { type Starter, type Sticker, starterStickers, stickersOf } from "../../model/stickers.js";
import { fileName } from "../../text/files.js";
import { t } from "../../texts/index.js";
import { tell } from "../controls/common.js";
import type { Pane } from "../pane.js";
import { Dialog, Icon, IconButton, Problem } from "../parts.js";
import { labelOf } from "./Files.js";
import { Picture } from "./Picture.js";
import { addressed, sendFile } from "./send.js";
import { fileOf } from "./source.js";

const isPicture = ({ kind }: { kind: FileKind }): boolean => kind === FileKind.STICKER || kind === FileKind.PICTURE;

export function canKeepSticker(event: Event): boolean {
  return canForward(event) && event.files.some(isPicture);
}

/** Adds the pictures of a message to the user's stickers. */
export async function keepStickers({ chat, client, id: conversation }: Room, event: Event): Promise<void> {
  const { files } = await client.getFiles({ conversation, ids: event.files.filter(isPicture).map(({ id }) => id) });
  if (!files.length) throw new Error(t.media.gone);
  for (const file of files) await stickersOf(chat).addFrom(conversation, file);
  tell(t.media.stickerAdded);
}

export function StickerPicker({ pane, anchor, onClose }: { pane: Pane; anchor: Element; onClose: () => void }): VNode {
  const sendStarter = async ({ file }: Starter): Promise<void> => {
    onClose();
    sendFile(pane, await file(), (content) => ({ content, name: content.name, kind: FileKind.STICKER }));
  };
  return (
    <Dialog title={t.media.stickersAndGifs} anchor={anchor} onClose={onClose}>
      <div class="stickers">
        <Own pane={pane} onClose={onClose} />
        <h3>{t.media.starterStickers}</h3>
        <ul class="tiles">
          {starterStickers().map((starter) => (
            <li key={starter.name}>
              <button
                type="button"
                class="tile sticker"
                aria-label={t.media.sticker(starter.name)}
                onClick={() => sendStarter(starter)}
              >
                <img src={starter.address} alt="" />
              </button>
            </li>
          ))}
        </ul>
      </div>
    </Dialog>
  );
}

function Own({ pane, onClose }: { pane: Pane; onClose: () => void }): VNode {
  const { chat } = pane.room;
  const [stickers, { cache }, input] = [stickersOf(chat), mediaOf(chat), useRef<HTMLInputElement>(null)];
  const [own, isBusy, problem] = [useSignal<Sticker[]>([]), useSignal(true), useSignal("")];
  const isEditing = useSignal(false);
  const update = async (change?: () => Promise<unknown>): Promise<void> => {
    [isBusy.value, problem.value] = [true, ""];
    const show = (error: unknown): string => (problem.value = uploadProblem(error));
    await change?.().catch(show);
    await stickers.list().then((all) => {
      for (const { conversation, file } of all) cache.put(conversation, file);
      own.value = all;
    }, show);
    isBusy.value = false;
  };
  useEffect(() => void update(), []);
  const add = (picker: HTMLInputElement): void => {
    const files = [...(picker.files ?? [])];
    picker.value = "";
    void update(() => Promise.all(files.map((file) => stickers.addFile(file))));
  };
  return (
    <>
      <header>
        <h3>{t.media.ownStickers}</h3>
        {own.value.length > 0 && (
          <button type="button" class="plain accent" onClick={() => (isEditing.value = !isEditing.value)}>
            {isEditing.value ? t.media.finishEditing : t.media.editStickers}
          </button>
        )}
      </header>
      <Problem text={problem.value} />
      <input
        ref={input}
        type="file"
        accept="image/*"
        multiple
        hidden
        onChange={({ currentTarget }) => add(currentTarget)}
      />
      <ul class="tiles" aria-busy={isBusy.value}>
        <li>
          <button
            type="button"
            class="tile add"
            aria-label={t.media.addSticker}
            title={t.media.addSticker}
            onClick={() => input.current?.click()}
          >
            <Icon name={isBusy.value ? "clock" : "plus"} />
          </button>
        </li>
        {own.value.map((sticker) => {
          const file = fileOf(cache.get(sticker.conversation, sticker.file.id));
          if (!file) return null;
          const remove = (): unknown => update(() => stickers.remove(sticker));
          return (
            <li key={file.id}>
              <button type="button" class="tile sticker" onClick={() => [onClose(), sendCopy(pane, sticker)]}>
                <span class="unseen">{labelOf(file)}</span>
                <Picture place={{ chat, id: sticker.conversation }} file={file} />
              </button>
              {isEditing.value && (
                <IconButton icon="close" label={t.media.remove(fileName(file.name))} onClick={remove} />
              )}
            </li>
          );
        })}
        {!own.value.length && <li class="hint quiet">{t.media.stickerHint}</li>}
      </ul>
    </>
  );
}

async function sendCopy(pane: Pane, { conversation, file }: Sticker): Promise<void> {
  const [{ room }, message] = [pane, addressed(pane)];
  try {
    const copy = await room.client.copyFile({ conversation, id: file.id, toConversation: room.id });
    mediaOf(room.chat).cache.put(room.id, copy);
    room.send({ ...message, files: [copy.id] });
  } catch (error) {
    room.chat.report(t.media.notSentIn(room.title, uploadProblem(error)));
  }
}
