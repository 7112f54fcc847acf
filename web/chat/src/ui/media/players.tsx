// The players of sounds and videos. One plays at a time.

import { signal, useSignal } from "@preact/signals";
import { type FileInfo, FileKind } from "@stentor/client";
import type { ComponentProps, VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { waveformOf } from "../../model/recording.js";
import { fileName } from "../../text/files.js";
import { stopwatch } from "../../text/time.js";
import { t } from "../../texts/index.js";
import { IconButton } from "../parts.js";
import { Download, FileName } from "./FileRow.js";
import { type Place, type Source, useSource } from "./source.js";

const SPEEDS = [1, 1.5, 2];
const BARS = 40;
const STEP_MS = 5_000;
/** Of all voice messages. */
const speed = signal(1);

document.addEventListener(
  "play",
  ({ target }) => {
    for (const other of document.querySelectorAll<HTMLMediaElement>("audio, video"))
      if (other !== target && !other.srcObject && !(target as HTMLMediaElement).srcObject) other.pause();
  },
  true,
);

export function Bars({ heights, played = 1 }: { heights: number[]; played?: number }): VNode {
  return (
    <span class="bars" aria-hidden="true">
      {heights.map((height, at) => (
        <span key={at} class={at < played * heights.length ? "played" : ""} style={{ height: `${100 * height}%` }} />
      ))}
    </span>
  );
}

interface SoundProps {
  source: Pick<Source, "address"> & Partial<Source>;
  /** Recorded WebM has no duration of its own. */
  durationMs: number;
  /** Of a voice message. */
  waveform?: Uint8Array;
  title?: VNode;
}

interface Playback {
  /** Of the `audio` element. */
  attributes: ComponentProps<"audio">;
  isRunning: boolean;
  atMs: number;
  totalMs: number;
  seek(ms: number): void;
  toggle(): void;
}

function usePlayback(source: SoundProps["source"], durationMs: number, rate: number): Playback {
  const audio = useRef<HTMLAudioElement>(null);
  const [isPlaying, atMs, foundMs] = [useSignal(false), useSignal(0), useSignal(0)];
  const [totalMs, isRunning] = [foundMs.value || durationMs, isPlaying.value && !source.hasFailed];
  const stopped = (): void => {
    isPlaying.value = false;
  };
  useLayoutEffect(() => {
    if (audio.current) audio.current.defaultPlaybackRate = audio.current.playbackRate = rate;
  }, [rate]);
  // Also after the address was renewed: it continues where it was.
  useLayoutEffect(() => {
    if (!audio.current || !isRunning) return audio.current?.pause();
    if (audio.current.error) audio.current.load();
    if (!audio.current.readyState) audio.current.currentTime = atMs.peek() / 1_000;
    audio.current.play().catch(({ name }) => name === "NotAllowedError" && stopped());
  }, [isRunning, source.address]);
  useLayoutEffect(() => (source.hasFailed ? stopped() : undefined), [source.hasFailed]);
  const seek = (ms: number): void => {
    atMs.value = Math.max(0, Math.min(ms, totalMs));
    if (audio.current) audio.current.currentTime = atMs.value / 1_000;
  };
  const toggle = (): void => {
    source.retry?.();
    isPlaying.value = !isRunning;
  };
  const attributes: Playback["attributes"] = {
    ref: audio,
    src: source.address,
    preload: "none",
    onPause: ({ currentTarget }) => currentTarget.error || stopped(),
    onPlay: () => (isPlaying.value = true),
    onEnded: () => seek(0),
    onError: source.onError ?? stopped,
    onTimeUpdate: ({ currentTarget }) => {
      if (currentTarget.readyState) atMs.value = currentTarget.currentTime * 1_000;
    },
    onDurationChange: ({ currentTarget }) => {
      if (currentTarget.duration < Infinity) foundMs.value = currentTarget.duration * 1_000;
    },
  };
  return { attributes, isRunning, atMs: atMs.value, totalMs, seek, toggle };
}

export function Sound({ source, durationMs, waveform, title }: SoundProps): VNode {
  const rate = waveform ? speed.value : 1;
  const { attributes, isRunning, atMs, totalMs, seek, toggle } = usePlayback(source, durationMs, rate);
  const time = atMs ? `${stopwatch(atMs)} / ${stopwatch(totalMs)}` : stopwatch(totalMs);
  return (
    <div class="sound">
      <audio {...attributes} />
      <IconButton
        icon={isRunning ? "pause" : "play"}
        label={isRunning ? t.media.pause : t.media.play}
        onClick={toggle}
      />
      <span class="lines">
        {title}
        <Track atMs={atMs} totalMs={totalMs} waveform={waveform} onSeek={seek} />
        {source.hasFailed ? <small class="problem">{t.media.notPlayed}</small> : <small class="quiet">{time}</small>}
      </span>
      {waveform && (
        <button
          type="button"
          class="speed"
          aria-label={t.media.speed(rate)}
          onClick={() => (speed.value = SPEEDS[(SPEEDS.indexOf(rate) + 1) % SPEEDS.length] ?? 1)}
        >
          {rate}×
        </button>
      )}
    </div>
  );
}

interface TrackProps {
  atMs: number;
  totalMs: number;
  waveform: Uint8Array | undefined;
  onSeek: (ms: number) => void;
}

function Track({ atMs, totalMs, waveform, onSeek }: TrackProps): VNode {
  const onKey = (event: KeyboardEvent): void => {
    const step = { ArrowLeft: -1, ArrowDown: -1, ArrowRight: 1, ArrowUp: 1 }[event.key];
    if (step || event.key === "End") event.stopPropagation();
    if (!step) return;
    event.preventDefault();
    onSeek(atMs + step * Math.min(STEP_MS, totalMs / 5));
  };
  const heights = waveform?.length ? [...waveformOf(waveform, BARS)].map((height) => height / 255) : undefined;
  return (
    <span class="track">
      {heights && <Bars heights={heights} played={atMs / (totalMs || 1)} />}
      <input
        type="range"
        aria-label={t.media.position}
        aria-valuetext={stopwatch(atMs)}
        max={Math.round(totalMs)}
        value={atMs}
        onInput={({ currentTarget }) => onSeek(currentTarget.valueAsNumber)}
        onKeyDown={onKey}
      />
    </span>
  );
}

export function SoundFile({ place, file }: { place: Place; file: FileInfo }): VNode {
  const [source, isVoice] = [useSource(place, file), file.kind === FileKind.VOICE];
  return (
    <fieldset class="file" aria-label={isVoice ? t.core.voice : fileName(file.name)}>
      <Sound
        source={source}
        durationMs={Number(file.durationMs)}
        waveform={isVoice ? file.waveform : undefined}
        title={isVoice ? undefined : <FileName name={file.name} />}
      />
      {(!isVoice || source.hasFailed) && <Download place={place} file={file} />}
    </fieldset>
  );
}

/** Seeks to the end of a recorded WebM and back, so that the browser's controls learn its duration. */
export function startAt(video: HTMLVideoElement, seconds: number): void {
  if (video.duration !== Infinity) {
    if (seconds) video.currentTime = seconds;
    return;
  }
  const plays = !video.paused || video.autoplay;
  video.pause();
  video.currentTime = Number.MAX_SAFE_INTEGER;
  const back = (): void => {
    video.currentTime = seconds;
    if (plays) video.play().catch(() => {});
  };
  video.addEventListener("seeked", back, { once: true });
}

/** It starts to play at once. */
export function Video({ place, file }: { place: Place; file: FileInfo }): VNode {
  const [source, at] = [useSource(place, file), useRef(0)];
  const poster = useRef(file.thumbnailUrl || undefined);
  if (source.hasFailed) {
    return (
      <span class="absent" role="alert">
        {t.media.notPlayed} <Download place={place} file={file} />
      </span>
    );
  }
  return (
    // biome-ignore lint/a11y/useMediaCaption: users' videos have none
    <video
      src={source.address}
      poster={poster.current}
      aria-label={fileName(file.name)}
      controls
      autoplay
      playsInline
      onLoadedMetadata={({ currentTarget }) => startAt(currentTarget, at.current)}
      onError={({ currentTarget }) => {
        at.current = currentTarget.currentTime;
        source.onError();
      }}
      onKeyDown={(event) => event.stopPropagation()}
    />
  );
}
