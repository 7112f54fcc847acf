// The files of a message. Each has its final size before anything is loaded, so that the list does not jump.

import { useSignal } from "@preact/signals";
import { type Attachment, type Event, type FileInfo, FileKind, type FileState } from "@stentor/client";
import type { VNode } from "preact";
import { mediaOf } from "../../model/attachments.js";
import type { Room } from "../../model/room.js";
import { isGif } from "../../model/stickers.js";
import "../../styles/media.css";
import { fileName, splitName } from "../../text/files.js";
import { t } from "../../texts/index.js";
import { Icon } from "../parts.js";
import { FileRow } from "./FileRow.js";
import { Picture } from "./Picture.js";
import { SoundFile, Video } from "./players.js";
import { fileOf, useFiles } from "./source.js";
import { Viewer } from "./Viewer.js";

/** The bounds of a single picture, in CSS pixels. One of another shape is cropped. */
const SINGLE = { width: 400, height: 340, leastWidth: 140, leastHeight: 80 };

type Shape = Pick<Attachment, "id" | "kind" | "width" | "height">;

const isVisual = ({ kind }: Shape): boolean => kind === FileKind.PICTURE || kind === FileKind.VIDEO;

export function Files({ room, event }: { room: Room; event: Event }): VNode {
  const viewed = useSignal("");
  const states = useFiles(
    room,
    event.files.map(({ id }) => id),
  );
  // A send that waits has only ids.
  const all = event.files.map((known, at) => ({ shape: fileOf(states[at]) ?? known, state: states[at] as FileState }));
  const visuals = all.filter(({ shape }) => isVisual(shape));
  const neighbours = (): string[] => {
    const events = room.chat.current.value === room ? room.timeline.events : [];
    const shapes = events.some(({ seq }) => seq === event.seq) ? events.flatMap(({ files }) => files) : [];
    return (shapes.length ? shapes.filter(isVisual) : visuals.map(({ shape }) => shape)).map(({ id }) => id);
  };
  return (
    <div class="files">
      {visuals.length > 0 && (
        <div class={visuals.length > 1 ? `album of-${visuals.length}` : "single"} style={sizeOf(visuals)}>
          {visuals.map((one) => (
            <Tile
              key={one.shape.id}
              room={room}
              {...one}
              isInline={visuals.length === 1}
              onOpen={() => (viewed.value = one.shape.id)}
            />
          ))}
        </div>
      )}
      {all.map((one) => !isVisual(one.shape) && <Other key={one.shape.id} room={room} {...one} />)}
      {viewed.value && <Viewer place={room} ids={neighbours()} current={viewed} />}
    </div>
  );
}

function sizeOf([first, second]: { shape: Shape }[]): Record<string, string> {
  if (!first || second) return {};
  const [width, height] =
    first.shape.width && first.shape.height ? [first.shape.width, first.shape.height] : [400, 225];
  const scale = Math.min(1, SINGLE.width / width, SINGLE.height / height);
  const shown = Math.round(Math.max(width * scale, first.shape.kind === FileKind.VIDEO ? 240 : SINGLE.leastWidth));
  return {
    "--width": `${shown}px`,
    aspectRatio: `${shown} / ${Math.round(Math.max(height * scale, SINGLE.leastHeight))}`,
  };
}

interface Props {
  room: Room;
  shape: Shape;
  state: FileState;
}

export function labelOf(file: FileInfo): string {
  const name = fileName(file.name);
  if (file.kind === FileKind.STICKER) return t.media.sticker(splitName(name)[0]);
  if (file.kind === FileKind.VIDEO) return t.media.video(name);
  return isGif(file) ? t.media.animation(name) : t.media.picture(name);
}

function Tile({ room, shape, state, isInline, onOpen }: Props & { isInline: boolean; onOpen: () => void }): VNode {
  const [file, plays] = [fileOf(state), useSignal(false)];
  if (!file || plays.value) {
    return (
      <div class="tile">
        {file ? <Video place={room} file={file} /> : <Absent room={room} shape={shape} state={state} />}
      </div>
    );
  }
  const playsHere = isInline && file.kind === FileKind.VIDEO;
  const play = ({ currentTarget }: MouseEvent): void => {
    const around = (currentTarget as Element).parentElement;
    plays.value = true;
    requestAnimationFrame(() => around?.querySelector("video")?.focus({ preventScroll: true }));
  };
  return (
    <button type="button" class="tile" onClick={playsHere ? play : onOpen}>
      <span class="unseen">{labelOf(file)}</span>
      <Picture place={room} file={file} />
      {playsHere && (
        <span class="disc">
          <Icon name="play" />
        </span>
      )}
    </button>
  );
}

function Other({ room, shape, state }: Props): VNode {
  const file = fileOf(state);
  if (!file) {
    return (
      <div class={shape.kind === FileKind.STICKER ? "tile sticker" : `file kind-${shape.kind}`}>
        <Absent room={room} shape={shape} state={state} />
      </div>
    );
  }
  if (file.kind === FileKind.STICKER) {
    return (
      <div class="tile sticker" role="img" aria-label={labelOf(file)}>
        <Picture place={room} file={file} />
      </div>
    );
  }
  const isSound = file.kind === FileKind.VOICE || file.kind === FileKind.AUDIO;
  return isSound ? <SoundFile place={room} file={file} /> : <FileRow place={room} file={file} />;
}

function Absent({ room, shape, state }: Props): VNode {
  if (state.state !== "failed")
    return <span class="absent">{state.state === "gone" ? t.media.gone : t.core.loading}</span>;
  return (
    <span class="absent">
      {t.media.notLoaded}
      <button type="button" onClick={() => mediaOf(room.chat).cache.reload(room.id, shape.id)}>
        {t.media.retry}
      </button>
    </span>
  );
}
