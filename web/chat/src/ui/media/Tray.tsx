// Files that are being uploaded: in the composer's tray, and in sent messages that wait for them. Also paste and drop.

import { useSignal } from "@preact/signals";
import { FileKind, type Send } from "@stentor/client";
import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { type Attached, mediaOf, type Tray } from "../../model/attachments.js";
import { isMedia } from "../../model/prepare.js";
import type { Room } from "../../model/room.js";
import "../../styles/attach.css";
import { fileName, fileSize } from "../../text/files.js";
import { t } from "../../texts/index.js";
import type { Pane } from "../pane.js";
import { Icon, IconButton } from "../parts.js";
import { FileName } from "./FileRow.js";

export function trayOf({ room, thread }: Pane): Tray {
  return mediaOf(room.chat).tray(room, thread);
}

export function TrayView({ pane }: { pane: Pane }): VNode | null {
  const tray = trayOf(pane);
  const items = tray.items.value;
  if (!items.length) return null;
  const isUnchanged = ({ source, prepared }: Attached): boolean =>
    isMedia(source) && prepared.value?.kind === FileKind.UNSPECIFIED;
  return (
    <section class="tray" aria-label={t.media.attachments}>
      <ul>
        {items.map((item) => (
          <Upload key={item.key} item={item} onRemove={() => tray.remove(item)} />
        ))}
      </ul>
      {items.some(({ source }) => isMedia(source)) && (
        <p>
          <label>
            <input type="checkbox" checked={tray.asFiles.value} onChange={() => tray.setAsFiles(!tray.asFiles.value)} />
            {t.media.asFiles(items.length)}
          </label>
          {items.some(isUnchanged) && <small class="quiet">{t.media.unchanged}</small>}
        </p>
      )}
    </section>
  );
}

function Upload({ item, onRemove }: { item: Attached; onRemove: () => void }): VNode {
  const prepared = item.prepared.value;
  const [name, size] = [prepared?.name ?? item.source.name, fileSize((prepared?.content ?? item.source).size)];
  const [problem, isDone, percent] = [item.problem.value, !!item.file.value, Math.floor(100 * item.progress.value)];
  const running = item.isRetrying.value
    ? t.media.reconnecting
    : prepared
      ? t.media.uploading(percent, size)
      : t.media.waiting;
  return (
    <li class="upload">
      {item.preview.value ? (
        <img src={item.preview.value} alt="" />
      ) : (
        <span class="disc">
          <Icon name={prepared?.kind === FileKind.VOICE ? "microphone" : "file"} />
        </span>
      )}
      <span class="lines">
        {prepared?.kind === FileKind.VOICE ? <span>{t.core.voice}</span> : <FileName name={name} />}
        {problem ? (
          <small role="alert" class="problem">
            {problem}
          </small>
        ) : (
          <small class="quiet">{isDone ? size : running}</small>
        )}
        {!isDone && !problem && <progress max={100} value={percent} aria-label={t.media.uploadOf(fileName(name))} />}
      </span>
      {problem && <IconButton icon="retry" label={t.media.retry} onClick={() => item.start()} />}
      <IconButton icon="close" label={t.media.remove(fileName(name))} onClick={onRemove} />
    </li>
  );
}

/** Stands behind the last message. */
export function Parcels({ pane: { room, thread = 0n } }: { pane: Pane }): VNode {
  const media = mediaOf(room.chat);
  // The main list also shows those of threads, which may be closed.
  const own = media.parcels.value.filter(
    (parcel) => parcel.room.id === room.id && (!thread || parcel.thread === thread),
  );
  return (
    <>
      {own.map((parcel) => (
        <article key={parcel.items[0]?.key} class="message own continues">
          <div class="bubble">
            <ul class="files">
              {parcel.items.map((item) => (
                <Upload key={item.key} item={item} onRemove={() => media.withdraw(parcel, item)} />
              ))}
            </ul>
            {parcel.message.text && (
              <p class="text" dir="auto">
                {parcel.message.text}
              </p>
            )}
            <small class="meta">
              <Icon name="clock" label={t.media.waitsForUploads} />
            </small>
          </div>
        </article>
      ))}
    </>
  );
}

/** The progress of a message whose files are in the SDK's outbox. */
export function QueuedFiles({
  room: { client },
  send,
  isRefused,
}: {
  room: Room;
  send: Send;
  isRefused: boolean;
}): VNode {
  const progress = useSignal(0);
  useLayoutEffect(
    () =>
      client.on("uploading", (file, bytes, total) => {
        if (send.files.includes(file))
          progress.value = (send.files.indexOf(file) + bytes / (total || 1)) / send.files.length;
      }),
    [client, send, progress],
  );
  return (
    <div class="upload">
      <span class="lines">
        <span>{t.core.files(send.files.length)}</span>
        {!isRefused && <progress value={progress.value} aria-label={t.media.waitsForUploads} />}
      </span>
      {!isRefused && <IconButton icon="close" label={t.controls.discard} onClick={() => client.cancelSend(send)} />}
    </div>
  );
}

const hasFiles = ({ dataTransfer }: DragEvent): boolean => !!dataTransfer?.types.includes("Files");

// A file that is dropped beside a conversation would replace the page.
for (const name of ["dragover", "drop"] as const) {
  addEventListener(name, (event) => {
    if (!hasFiles(event) || event.defaultPrevented || event.target instanceof HTMLInputElement) return;
    event.preventDefault();
    (event.dataTransfer as DataTransfer).dropEffect = "none";
  });
}

/** Takes the files that are pasted or dropped anywhere in its pane. */
export function DropZone({ pane }: { pane: Pane }): VNode {
  const [ref, isOver] = [useRef<HTMLDivElement>(null), useSignal(false)];
  useLayoutEffect(() => {
    const [around, stop] = [ref.current?.closest(".pane") as HTMLElement, new AbortController()];
    const isFree = (): boolean => !document.querySelector("dialog:modal");
    let timer: ReturnType<typeof setTimeout> | undefined;
    const onOver = (event: DragEvent): void => {
      if (!hasFiles(event) || !isFree()) return;
      event.preventDefault();
      isOver.value = true;
      // A drag that is cancelled does not always end with `dragleave`.
      clearTimeout(timer);
      timer = setTimeout(() => (isOver.value = false), 700);
    };
    const onDrop = (event: DragEvent): void => {
      isOver.value = false;
      if (!hasFiles(event) || !isFree()) return;
      event.preventDefault();
      const items = [...(event.dataTransfer?.items ?? [])].filter(({ kind }) => kind === "file");
      const files = items.flatMap((item) => (item.webkitGetAsEntry()?.isDirectory ? [] : (item.getAsFile() ?? [])));
      if (files.length < items.length) pane.room.chat.report(t.media.noFolders);
      trayOf(pane).add(files);
      around.querySelector("textarea")?.focus();
    };
    const onPaste = (event: ClipboardEvent): void => {
      const { files = [], types = [] as string[] } = event.clipboardData ?? {};
      // Office programs add a picture of the copied text.
      const isText = types.includes("text/plain") && (types.includes("text/html") || types.includes("text/rtf"));
      if (!files.length || isText || !isFree()) return;
      event.preventDefault();
      trayOf(pane).add([...files]);
    };
    const { signal } = stop;
    around.addEventListener("dragover", onOver, { signal });
    around.addEventListener("drop", onDrop, { signal });
    around.addEventListener("paste", onPaste, { signal });
    return () => stop.abort();
  }, [pane, isOver]);
  return (
    <div ref={ref} class="drop" hidden={!isOver.value}>
      <Icon name="attach" /> {t.media.dropHere}
    </div>
  );
}
