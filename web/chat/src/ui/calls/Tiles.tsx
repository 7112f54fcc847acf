// The pictures of a call: a grid, one large picture with a strip, or the partner with the own picture in a corner.

import { type Signal, useSignal } from "@preact/signals";
import type { CallSnapshot, Participant } from "@stentor/client/calls";
import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import type { Room } from "../../model/room.js";
import { t } from "../../texts/index.js";
import { Avatar, hue, Icon } from "../parts.js";
import { type Box, capacity, grid, inset, type Size, seated, spotlight } from "./layout.js";
import { Bars, Control, phaseWords, Video } from "./parts.js";

/** The camera or the screen of a participant. */
interface Source {
  id: string;
  of: Participant;
  isScreen: boolean;
}

interface TilesProps {
  room: Room;
  snapshot: CallSnapshot;
  followsSpeaker: boolean;
  onMore: () => void;
}

function sourcesOf(of: Participant): Source[] {
  const camera = { id: of.id, of, isScreen: false };
  return of.screen ? [camera, { id: `${of.id} screen`, of, isScreen: true }] : [camera];
}

export function Tiles({ room, snapshot, followsSpeaker, onMore }: TilesProps): VNode {
  const [ref, places] = [useRef<HTMLDivElement>(null), useRef<string[]>([])];
  const [area, pinned] = [useSize(ref), useSignal("")];
  const { local, remote, activeSpeaker } = snapshot;
  const [others, own] = [remote.flatMap(sourcesOf), sourcesOf(local)];
  const all = [...others, ...own];
  const speaker = others.find(({ id }) => id === activeSpeaker) ?? others[0];
  const large =
    all.find(({ id }) => id === pinned.value) ??
    others.findLast(({ isScreen }) => isScreen) ??
    ((followsSpeaker && remote.length > 1) || (local.screen && remote.length === 1) ? speaker : undefined);
  const limit = Math.max(capacity(area, !!large), own.length + 3);
  const small = others.filter((source) => source !== large).map(({ id }) => id);
  const fixed = new Set([...own, large ?? own[0]]).size;
  const seats = all.length > limit ? limit - fixed - 1 : small.length;
  places.current = seated(small, places.current, activeSpeaker, seats);
  const order = [...new Set([...(large ? [large.id] : []), ...places.current, ...own.map(({ id }) => id)])];
  const rest = all.length - order.length;
  const isPair = !large && all.length === 2 && remote.length === 1;
  const count = order.length + Math.sign(rest);
  const boxes = isPair ? inset(area) : large || count === 1 ? spotlight(area, count) : grid(area, count);
  return (
    <div ref={ref} class={`call-tiles ${isPair ? "pair" : ""} ${remote.length ? "" : "alone"}`}>
      {all.map((source) => {
        const box = area.width ? boxes[order.indexOf(source.id)] : undefined;
        return box && <Tile key={source.id} room={room} source={source} box={box} pinned={pinned} />;
      })}
      {rest > 0 && (
        <button type="button" class="call-tile rest" style={pixels(boxes.at(-1))} onClick={onMore}>
          {t.calls.more(rest)}
        </button>
      )}
      {!remote.length && !local.screen && (
        <div class={`callee ${snapshot.ringing ? "ringing" : ""} ${local.camera ? "" : hue(room.partner ?? room.id)}`}>
          <Avatar id={room.partner ?? room.id} name={room.title} />
          <strong>
            <bdi>{room.title}</bdi>
          </strong>
          <span>{phaseWords(snapshot)}</span>
        </div>
      )}
    </div>
  );
}

function pixels(box: Box | undefined): Record<string, string> {
  return Object.fromEntries(Object.entries(box ?? {}).map(([name, value]) => [name, `${Math.round(value)}px`]));
}

function useSize(ref: { current: HTMLElement | null }): Size {
  const size = useSignal({ width: 0, height: 0 });
  useLayoutEffect(() => {
    const element = ref.current as HTMLElement;
    const measure = (): void => {
      size.value = { width: element.clientWidth, height: element.clientHeight };
    };
    const observer = new ResizeObserver(measure);
    observer.observe(element);
    measure();
    return () => observer.disconnect();
  }, [ref, size]);
  return size.value;
}

interface TileProps {
  room: Room;
  source: Source;
  box: Box;
  pinned: Signal<string>;
}

function Tile({ room, source: { id, of, isScreen }, box, pinned }: TileProps): VNode {
  const [isOwn, person, isPinned] = [of.id === "local", room.chat.people.label(of.user), pinned.value === id];
  const name = isScreen ? (isOwn ? t.calls.yourScreen : t.calls.screenOf(person)) : isOwn ? t.core.you : person;
  const stream = isScreen ? of.screen : of.camera;
  const trouble = !isOwn && of.connection !== "connected" && t.calls.phases[of.connection];
  const isSpeaking = of.speaking && !of.muted && !isScreen;
  const isRear = stream?.getVideoTracks()[0]?.getSettings().facingMode === "environment";
  return (
    <figure
      class={`call-tile ${hue(of.user)} ${isOwn ? "own" : ""} ${isSpeaking ? "speaking" : ""}`}
      style={pixels(box)}
      aria-label={name}
    >
      {!isScreen && <Avatar id={of.user} name={person} />}
      {stream && (
        <Video stream={stream} isMirrored={isOwn && !isScreen && !isRear} fills={isScreen ? undefined : box} />
      )}
      {trouble && <p class="trouble">{trouble}</p>}
      <Control
        icon="pin"
        label={(isPinned ? t.calls.unpin : t.calls.pin)(name)}
        look={isPinned && "lit"}
        onClick={() => (pinned.value = isPinned ? "" : id)}
      />
      <figcaption>
        {of.muted && !isScreen && <Icon name="microphoneOff" label={t.calls.muted} />}
        {isSpeaking && <Icon name="voice" label={t.calls.speaking} />}
        <bdi>{name}</bdi>
        {!isScreen && <Bars of={of} />}
      </figcaption>
    </figure>
  );
}
