// Small parts that several views of a call have.

import { useSignal } from "@preact/signals";
import type { CallSnapshot, Participant } from "@stentor/client/calls";
import type { ComponentChildren, VNode } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import type { Calls } from "../../model/calls.js";
import "../../styles/calls.css";
import { stopwatch } from "../../text/time.js";
import { t } from "../../texts/index.js";
import { Icon, type IconName } from "../parts.js";
import type { Size } from "./layout.js";

/** From this width on, the conversation can stand beside the call. */
export const BESIDE_CALL = "(min-width: 48rem)";
/** Another person's large picture is not cropped to a box whose shape differs by more than this factor. */
const MAX_CROP = 1.8;
const SMALL_PX = 240;
const BARS = { poor: 1, fair: 2, good: 3 };

interface ControlProps {
  icon: IconName;
  label: string;
  onClick: () => void;
  /** `lit` marks a state that the user should not forget. */
  look?: "lit" | "red" | "green" | "bare" | false;
  /** The letter of its shortcut. */
  letter?: string;
  children?: ComponentChildren;
}

export function Control({ icon, label, onClick, look, letter, children }: ControlProps): VNode {
  return (
    <button
      type="button"
      class={`control ${look || ""}`}
      aria-label={label}
      aria-keyshortcuts={letter && `Control+Shift+${letter}`}
      title={letter ? `${label} (Ctrl+Shift+${letter})` : label}
      onClick={onClick}
    >
      <Icon name={icon} />
      {children}
    </button>
  );
}

export function MuteControl({ calls, local: { muted } }: { calls: Calls; local: Participant }): VNode {
  return (
    <Control
      icon={muted ? "microphoneOff" : "microphone"}
      label={muted ? t.calls.unmute : t.calls.mute}
      look={muted && "lit"}
      letter="M"
      onClick={() => calls.toggle("microphone")}
    />
  );
}

export function HangUp({ calls }: { calls: Calls }): VNode {
  return <Control icon="hangUp" label={t.calls.hangUp} look="red" letter="H" onClick={() => calls.hangUp()} />;
}

interface VideoProps {
  stream: MediaStream;
  isMirrored?: boolean;
  /** The box to fill. Without it, the whole picture is shown. */
  fills?: Size;
}

export function Video({ stream, isMirrored, fills }: VideoProps): VNode {
  const [ref, shape] = [useRef<HTMLVideoElement>(null), useSignal(0)];
  useLayoutEffect(() => {
    const video = ref.current as HTMLVideoElement;
    video.onresize = () => (shape.value = video.videoWidth / video.videoHeight || shape.value);
    video.srcObject = stream;
    return () => {
      video.srcObject = null;
    };
  }, [stream, shape]);
  const crop = fills ? (shape.value * fills.height) / fills.width : 0;
  const isCropped = !!fills && (isMirrored || fills.width < SMALL_PX || Math.max(crop, 1 / crop) <= MAX_CROP);
  const looks = `${shape.value ? "" : "blank"} ${isCropped ? "cropped" : ""} ${isMirrored ? "mirrored" : ""}`;
  return <video ref={ref} class={looks} muted autoplay playsInline disablePictureInPicture={isMirrored} />;
}

export function Bars({ of: { quality } }: { of: Participant }): VNode | null {
  if (quality === "unknown") return null;
  return (
    <svg class={`call-bars ${quality}`} viewBox="0 0 14 14" role="img">
      <title>{t.calls.quality[quality]}</title>
      {[1, 2, 3].map((bar) => (
        <path key={bar} d={`M${bar * 4 - 1} 12v-${bar * 3.3 - 1}`} opacity={bar > BARS[quality] ? 0.3 : 1} />
      ))}
    </svg>
  );
}

/** Empty while media flows. */
export function phaseWords({ phase, ringing, remote }: CallSnapshot): string {
  if (phase === "connected" || phase === "ended") return "";
  if (remote.length && remote.every(({ connection }) => connection === "failed")) return t.calls.phases.failed;
  return t.calls.phases[ringing ? "ringing" : phase];
}

/** What the call waits for, or its duration. */
export function Progress({ snapshot }: { snapshot: CallSnapshot }): VNode {
  const [words, since, tick] = [phaseWords(snapshot), snapshot.answeredAtMs, useSignal(0)];
  const count = tick.value;
  useEffect(() => {
    if (words || !since) return;
    const timer = setTimeout(() => (tick.value = count + 1), 1_000 - ((Date.now() - since) % 1_000));
    return () => clearTimeout(timer);
  }, [words, since, tick, count]);
  return <span role="timer">{words || stopwatch(since ? Date.now() - since : 0)}</span>;
}

/** When the element goes away with the focus in it, the focus moves to a place where a stray key starts no call. */
export function useFocusReturn(ref: { current: HTMLElement | null }): void {
  useLayoutEffect(() => {
    const element = ref.current;
    return () => {
      if (!element?.contains(document.activeElement)) return;
      requestAnimationFrame(() => {
        for (const selector of [".call-stage", ".messages", ".rooms button"]) {
          if (document.activeElement === document.body) document.querySelector<HTMLElement>(selector)?.focus();
        }
      });
    };
  }, [ref]);
}
