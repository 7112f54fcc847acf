// The sound of a new message: two synthesised notes. All tabs together play it at most once in a while.

import { sleep } from "../../../shared/gateway.js";

const PAUSE_MS = 1_500;
/** The frequency in Hz and the start in seconds. */
const NOTES = [
  [784, 0],
  [1_175, 0.09],
] as const;
const FADE_S = 0.35;

/** Browsers let a page play sound only after the user has clicked or typed there. */
export function canChime(): boolean {
  return "AudioContext" in window && (navigator.userActivation?.hasBeenActive ?? true);
}

export function playChime(): void {
  // An open context would keep the audio device awake.
  const audio = new AudioContext();
  setTimeout(() => audio.close(), 1_000);
  for (const [frequency, offset] of NOTES) {
    const [start, tone, volume] = [audio.currentTime + offset, audio.createOscillator(), audio.createGain()];
    tone.frequency.value = frequency;
    volume.gain.setValueAtTime(0, start);
    volume.gain.linearRampToValueAtTime(0.15, start + 0.01);
    volume.gain.exponentialRampToValueAtTime(0.001, start + FADE_S);
    tone.connect(volume).connect(audio.destination);
    tone.start(start);
    tone.stop(start + FADE_S);
  }
}

let pausedUntilMs = 0;

/** Plays unless some tab has just done so. With `false`, it only keeps the other tabs quiet. */
export function chime(isAudible: boolean): void {
  if (Date.now() < pausedUntilMs) return;
  pausedUntilMs = Date.now() + PAUSE_MS;
  const play = async (lock: unknown): Promise<void> => {
    if (!lock) return;
    if (isAudible) playChime();
    await sleep(PAUSE_MS);
  };
  (navigator.locks?.request("stentor.sound", { ifAvailable: true }, play) ?? play(true)).catch(() => {});
}
