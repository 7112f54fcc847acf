// The recorder, which takes the place of the composer's text box. Leaving the conversation stops it and keeps the recording.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import type { Recording } from "../../model/recording.js";
import { stopwatch } from "../../text/time.js";
import { t } from "../../texts/index.js";
import type { Pane } from "../pane.js";
import { IconButton, Problem } from "../parts.js";
import { Bars, Sound, startAt } from "./players.js";
import { sendFile } from "./send.js";
import { trayOf } from "./Tray.js";

const LEVELS = 48;

export function Recorder({ pane }: { pane: Pane }): VNode | null {
  const recording = trayOf(pane).recording.value;
  return recording ? <Running pane={pane} recording={recording} /> : null;
}

function Running({ pane, recording }: { pane: Pane; recording: Recording }): VNode {
  const [ref, sends] = [useRef<HTMLElement>(null), useSignal(false)];
  const [state, words] = [recording.state.value, t.media];
  const end = (): void => {
    const composer = ref.current?.parentElement;
    recording.discard();
    trayOf(pane).recording.value = undefined;
    if (!matchMedia("(pointer: coarse)").matches)
      requestAnimationFrame(() => composer?.querySelector("textarea")?.focus());
  };
  useLayoutEffect(() => {
    for (const player of document.querySelectorAll<HTMLMediaElement>("audio, video[src]")) player.pause();
    return () => (recording.state.peek().name === "asking" ? end() : recording.stop());
  }, [recording]);
  useLayoutEffect(() => {
    // After the menu has given the focus back.
    queueMicrotask(() => ref.current?.querySelector<HTMLElement>(":scope > div > button:last-child")?.focus());
  }, [state.name]);
  useLayoutEffect(() => {
    if (!sends.value || state.name !== "recorded") return;
    sendFile(pane, state.file, recording.prepare);
    end();
  }, [sends.value, state]);
  const onKey = (event: KeyboardEvent): void => {
    if (event.key !== "Escape") return;
    event.preventDefault();
    // The first Escape loses nothing.
    if (state.name === "recording") recording.stop();
    else end();
  };
  const send = (): void => {
    recording.stop();
    sends.value = true;
  };
  const hasSound = state.name === "recording" || state.name === "recorded";
  return (
    <section ref={ref} class="recorder" aria-label={words.recorder} onKeyDown={onKey}>
      {recording.kind === "video" && <Camera recording={recording} />}
      <div>
        {hasSound && <IconButton icon="bin" label={words.discardRecording} onClick={end} />}
        {state.name === "asking" && <p role="status">{words.device[recording.kind].asking}</p>}
        {state.name === "failed" && <Problem text={state.problem} />}
        {state.name === "recording" && <Level recording={recording} />}
        {state.name === "recording" && (
          <IconButton icon="stop" label={words.stopRecording} onClick={() => recording.stop()} />
        )}
        {state.name === "recorded" && recording.kind === "voice" && (
          <Sound source={state} durationMs={recording.elapsedMs.value} waveform={recording.waveform} />
        )}
        {state.name === "recorded" && recording.kind === "video" && <p>{stopwatch(recording.elapsedMs.value)}</p>}
        {hasSound ? (
          <IconButton icon="send" label={words.sendRecording} onClick={send} />
        ) : (
          <IconButton icon="close" label={t.core.cancel} onClick={end} />
        )}
      </div>
    </section>
  );
}

function Level({ recording }: { recording: Recording }): VNode {
  const elapsed = stopwatch(recording.elapsedMs.value);
  const heights = [...Array(LEVELS).fill(0), ...recording.levels.slice(-LEVELS)].slice(-LEVELS).map(Math.sqrt);
  return (
    <p class="level">
      <span role="timer" aria-label={t.media.recordingTime}>
        {elapsed}
      </span>
      <Bars heights={heights} />
    </p>
  );
}

function Camera({ recording }: { recording: Recording }): VNode | null {
  const state = recording.state.value;
  if (state.name === "recording")
    return <video key="live" class="mirror" srcObject={state.stream} muted autoplay playsInline />;
  if (state.name !== "recorded") return null;
  return (
    // biome-ignore lint/a11y/useMediaCaption: a recording has none
    <video
      key="recorded"
      src={state.address}
      controls
      playsInline
      onLoadedMetadata={({ currentTarget }) => startAt(currentTarget, 0)}
    />
  );
}
