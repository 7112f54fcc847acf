// Pictures and videos on the whole screen: previous and next by keys, buttons or a swipe; zoom by wheel, pinch or double click.

import { type Signal, useSignal } from "@preact/signals";
import { type FileInfo, FileKind } from "@stentor/client";
import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { fileName, fileSize } from "../../text/files.js";
import { t } from "../../texts/index.js";
import { IconButton } from "../parts.js";
import { Download, FileName } from "./FileRow.js";
import { Video } from "./players.js";
import { fileOf, type Place, useFiles, useSource } from "./source.js";

const MAX_ZOOM = 16;
const ZOOM_STEP = 1.5;
const SWIPE_PX = 60;
const PAN_PX = 80;
const WHOLE = { zoom: 1, x: 0, y: 0 };

type View = Signal<typeof WHOLE>;

/** Zooms around a point, given from the stage's centre, and moves. The picture keeps covering the stage's centre. */
function change(view: View, stage: Element | null, factor: number, around = [0, 0], by = [0, 0]): void {
  const [{ zoom: before, x, y }, picture] = [view.value, stage?.querySelector("img")];
  const zoom = Math.min(Math.max(before * factor, 1), MAX_ZOOM);
  const moved = (at: number, axis: 0 | 1, size = 0, room = 0): number => {
    const [most, point] = [Math.max(0, (size * zoom - room) / 2), around[axis] ?? 0];
    return Math.min(Math.max(point + ((at - point) * zoom) / before + (by[axis] ?? 0), -most), most);
  };
  view.value = {
    zoom,
    x: moved(x, 0, picture?.offsetWidth, stage?.clientWidth),
    y: moved(y, 1, picture?.offsetHeight, stage?.clientHeight),
  };
}

/** `current` is the id of the file that is shown. The viewer empties it when it closes. */
export function Viewer({ place, ids, current }: { place: Place; ids: string[]; current: Signal<string> }): VNode {
  const [dialog, stage, view] = [useRef<HTMLDialogElement>(null), useRef<HTMLDivElement>(null), useSignal(WHOLE)];
  const [at, [state]] = [ids.indexOf(current.value), useFiles(place, [current.value])];
  const [file, words] = [fileOf(state), t.media];
  useLayoutEffect(() => {
    const element = dialog.current as HTMLDialogElement;
    element.showModal();
    element.focus();
    return () => element.close();
  }, []);
  const close = (): void => dialog.current?.close();
  const go = (step: number): void => {
    const next = ids[at + step];
    if (next) [current.value, view.value] = [next, WHOLE];
    if (next) dialog.current?.focus();
  };
  const zoom = (factor: number): void => change(view, stage.current, factor);
  const onKey = (event: KeyboardEvent): void => {
    event.stopPropagation();
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const [x = 0, y = 0] = { ArrowLeft: [-1], ArrowRight: [1], ArrowUp: [0, -1], ArrowDown: [0, 1] }[event.key] ?? [];
    const factor = { "+": ZOOM_STEP, "=": ZOOM_STEP, "-": 1 / ZOOM_STEP, "0": 1 / MAX_ZOOM }[event.key];
    if (factor) zoom(factor);
    else if (view.value.zoom > 1) change(view, stage.current, 1, [0, 0], [-x * PAN_PX, -y * PAN_PX]);
    else if (x) go(x);
  };
  const gestures = useGestures(view, go, close);
  return (
    <dialog
      ref={dialog}
      class="viewer"
      aria-label={words.viewer}
      tabIndex={-1}
      onClose={() => (current.value = "")}
      onKeyDown={onKey}
    >
      <header>
        <span class="lines" aria-live="polite">
          {file && <FileName name={file.name} />}
          <small>
            {[at >= 0 && words.place(at + 1, ids.length), file && fileSize(file.size)].filter(Boolean).join(" · ")}
          </small>
        </span>
        {file?.kind === FileKind.PICTURE && (
          <IconButton icon="minus" label={words.zoomOut} onClick={() => zoom(1 / ZOOM_STEP)} />
        )}
        {file?.kind === FileKind.PICTURE && (
          <IconButton icon="plus" label={words.zoomIn} onClick={() => zoom(ZOOM_STEP)} />
        )}
        {file && <Download place={place} file={file} />}
        <IconButton icon="close" label={t.core.close} onClick={close} />
      </header>
      <div ref={stage} class="stage" {...gestures}>
        {file?.kind === FileKind.VIDEO && <Video key={file.id} place={place} file={file} />}
        {file?.kind === FileKind.PICTURE && <Zoomed key={file.id} place={place} file={file} view={view} />}
        {!file && (
          <p>{state?.state === "gone" ? words.gone : state?.state === "failed" ? words.notLoaded : t.core.loading}</p>
        )}
      </div>
      {at > 0 && <IconButton icon="previous" label={words.previous} onClick={() => go(-1)} />}
      {at + 1 < ids.length && <IconButton icon="next" label={words.next} onClick={() => go(1)} />}
    </dialog>
  );
}

function Zoomed({ place, file, view }: { place: Place; file: FileInfo; view: View }): VNode {
  // Most browsers cannot decode HEIC.
  const part = /^image\/hei[cf]$/.test(file.contentType) ? "thumbnailUrl" : "url";
  const [source, isLoaded, { zoom, x, y }] = [useSource(place, file, part), useSignal(false), view.value];
  if (source.hasFailed) {
    return (
      <p role="alert">
        {t.media.notLoaded}{" "}
        <button type="button" onClick={source.retry}>
          {t.media.retry}
        </button>
      </p>
    );
  }
  const backgroundImage = isLoaded.value || !file.thumbnailUrl ? "none" : `url("${file.thumbnailUrl}")`;
  const width = `min(${file.width}px, 100cqw, 100cqh * ${file.width / file.height})`;
  return (
    <img
      src={source.address}
      alt={fileName(file.name)}
      width={file.width}
      height={file.height}
      draggable={false}
      class={zoom > 1 ? "zoomed" : ""}
      style={{ width, backgroundImage, transform: `translate(${x}px, ${y}px) scale(${zoom})` }}
      onLoad={() => (isLoaded.value = true)}
      onError={source.onError}
    />
  );
}

type Gestures = Record<`onPointer${"Down" | "Move" | "Up" | "Cancel" | "Leave"}`, (event: PointerEvent) => void> & {
  onWheel(event: WheelEvent): void;
  onDblClick(event: MouseEvent): void;
  onClick(event: MouseEvent): void;
};

function useGestures(view: View, go: (step: number) => void, close: () => void): Gestures {
  const { current: pointers } = useRef(new Map<number, [number, number]>());
  const gesture = useRef({ from: [0, 0], isSwipe: false, hasMoved: false });
  const stageOf = (event: MouseEvent): Element => event.currentTarget as Element;
  const pointOf = (event: MouseEvent): [number, number] => {
    const { left, top, width, height } = stageOf(event).getBoundingClientRect();
    return [event.clientX - left - width / 2, event.clientY - top - height / 2];
  };
  const forget = ({ pointerId }: PointerEvent): boolean => pointers.delete(pointerId);
  return {
    onPointerDown: (event) => {
      // A drag on a video may be on its controls.
      const isSwipe = !pointers.size && view.value.zoom === 1 && !(event.target instanceof HTMLVideoElement);
      pointers.set(event.pointerId, pointOf(event));
      gesture.current = { from: pointOf(event), isSwipe, hasMoved: false };
    },
    onPointerMove: (event) => {
      const [before, [x, y]] = [pointers.get(event.pointerId), pointOf(event)];
      if (!before) return;
      const [, other] = [...pointers].find(([id]) => id !== event.pointerId) ?? [];
      pointers.set(event.pointerId, [x, y]);
      const distance = ([a = 0, b = 0]: number[], [c = 0, d = 0]: number[]): number => Math.hypot(a - c, b - d);
      gesture.current.hasMoved ||= distance([x, y], gesture.current.from) > 5;
      if (other) change(view, stageOf(event), distance([x, y], other) / (distance(before, other) || 1), other);
      else change(view, stageOf(event), 1, [0, 0], [x - before[0], y - before[1]]);
    },
    onPointerUp: (event) => {
      const [[x, y], [fromX = 0, fromY = 0]] = [pointOf(event), gesture.current.from];
      if (!forget(event) || !gesture.current.isSwipe) return;
      if (Math.abs(x - fromX) > Math.max(SWIPE_PX, Math.abs(y - fromY))) go(x < fromX ? 1 : -1);
      else if (y - fromY > 2 * SWIPE_PX) close();
    },
    onPointerCancel: forget,
    onPointerLeave: forget,
    onWheel: (event) => {
      event.preventDefault();
      change(view, stageOf(event), 2 ** (-event.deltaY / (event.ctrlKey ? 100 : 400)), pointOf(event));
    },
    onDblClick: (event) => change(view, stageOf(event), view.value.zoom > 1 ? 1 / MAX_ZOOM : 2.5, pointOf(event)),
    onClick: (event) => event.target === event.currentTarget && !gesture.current.hasMoved && close(),
  };
}
