// The synthesised sounds of calls.

import { canChime } from "./sound.js";

/** The frequency in Hz, and the start and length in seconds. */
type Note = readonly [frequency: number, start: number, length: number];

interface Tune {
  notes: readonly Note[];
  seconds: number;
  volume: number;
  loops?: boolean;
}

const RATE = 22_050;
const ATTACK_S = 0.01;

const phrase = (start: number): Note[] => [659, 831, 988, 1_319].map((pitch, at) => [pitch, start + at * 0.13, 0.55]);
const steps = (...pitches: number[]): Note[] => pitches.map((pitch, at) => [pitch, at * 0.12, 0.25]);

const TUNES = {
  ring: { notes: [...phrase(0), ...phrase(0.8)], seconds: 3, volume: 0.22, loops: true },
  waiting: {
    notes: [
      [440, 0, 0.2],
      [440, 0.3, 0.2],
    ],
    seconds: 5,
    volume: 0.1,
    loops: true,
  },
  ringback: { notes: [[425, 0.3, 1.4]], seconds: 4, volume: 0.12, loops: true },
  joined: { notes: steps(523, 784), seconds: 0.5, volume: 0.1 },
  left: { notes: steps(784, 523), seconds: 0.5, volume: 0.1 },
  ended: { notes: steps(659, 523, 392), seconds: 0.6, volume: 0.12 },
} satisfies Record<string, Tune>;

function render({ notes, seconds, volume }: Tune): AudioBuffer {
  const buffer = new AudioBuffer({ length: seconds * RATE, sampleRate: RATE });
  const samples = buffer.getChannelData(0);
  for (const [frequency, start, length] of notes) {
    const part = samples.subarray(start * RATE, (start + length) * RATE);
    part.forEach((sample, at) => {
      const envelope = Math.min(at / RATE / ATTACK_S, (1 - at / part.length) ** 2);
      part[at] = sample + volume * envelope * Math.sin((2 * Math.PI * frequency * at) / RATE);
    });
  }
  return buffer;
}

/** Returns what stops it. A buffer loops without timers, which a hidden tab would delay. */
export function play(name: keyof typeof TUNES): () => void {
  if (!canChime()) return () => {};
  const [tune, audio]: [Tune, AudioContext] = [TUNES[name], new AudioContext()];
  const source = new AudioBufferSourceNode(audio, { buffer: render(tune), loop: !!tune.loops });
  const stop = (): void => void audio.close().catch(() => {});
  source.onended = stop;
  source.connect(audio.destination);
  source.start();
  return stop;
}

/** Plays until `signal` aborts, in one of the tabs that ask for the same lock. Another takes over if that tab closes. */
export function playInOneTab(name: keyof typeof TUNES, lock: string, signal: AbortSignal): void {
  if (!canChime()) return;
  const hold = async (): Promise<void> => {
    if (signal.aborted) return;
    const stop = play(name);
    await new Promise((aborted) => signal.addEventListener("abort", aborted));
    stop();
  };
  (navigator.locks?.request(lock, { signal }, hold) ?? hold()).catch(() => {});
}
