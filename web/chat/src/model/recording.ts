// Records a voice or video message. Every way out of the state `recording` releases the microphone and the camera.

import { signal } from "@preact/signals";
import { FileKind } from "@stentor/client";
import { t } from "../texts/index.js";
import { type Prepared, probe } from "./prepare.js";

const TICK_MS = 50;
const BARS = 64;
/** A recording stops by itself after this time, and waits to be sent. */
const LONGEST_MS = { voice: 30 * 60_000, video: 5 * 60_000 };
const TYPES = {
  voice: ["audio/webm;codecs=opus", "audio/mp4", "audio/ogg;codecs=opus"],
  video: ["video/webm;codecs=vp8,opus", "video/mp4"],
};

export type RecordingState =
  | { name: "asking" }
  | { name: "recording"; stream: MediaStream }
  | { name: "recorded"; file: File; address: string }
  | { name: "failed"; problem: string };

/** The loudest level of each of `bars` equal parts, scaled so that the highest is 255. */
export function waveformOf(levels: ArrayLike<number>, bars: number): Uint8Array {
  const peaks = Array.from({ length: bars }, (_, bar) => {
    const from = Math.floor((bar * levels.length) / bars);
    let peak = levels[from] ?? 0;
    for (let at = from; at < Math.floor(((bar + 1) * levels.length) / bars); at++)
      peak = Math.max(peak, levels[at] ?? 0);
    return peak;
  });
  // Silence stays flat.
  const highest = Math.max(...peaks, 0.05);
  return Uint8Array.from(peaks, (peak) => Math.round((255 * peak) / highest));
}

export class Recording {
  readonly state = signal<RecordingState>({ name: "asking" });
  readonly elapsedMs = signal(0);
  /** From 0 to 1, one for each tick. */
  readonly levels: number[] = [];
  #stop: (() => void) | undefined;
  #isDiscarded = false;

  constructor(readonly kind: "voice" | "video") {
    this.#start().catch((error) => (this.state.value = { name: "failed", problem: problemOf(error, kind) }));
  }

  get waveform(): Uint8Array {
    return waveformOf(this.levels, BARS);
  }

  /** Keeps what was recorded. */
  stop(): void {
    this.#stop?.();
  }

  discard(): void {
    this.#isDiscarded = true;
    this.stop();
    const state = this.state.peek();
    if (state.name === "recorded") URL.revokeObjectURL(state.address);
  }

  readonly prepare = async (file: File): Promise<Prepared> => {
    const known = { content: file, name: file.name, durationMs: this.elapsedMs.peek() };
    if (this.kind === "voice") return { ...known, kind: FileKind.VOICE, waveform: this.waveform };
    return { ...(await probe(file).catch(() => undefined)), ...known, kind: FileKind.VIDEO };
  };

  async #start(): Promise<void> {
    const video = this.kind === "video" && { facingMode: "user", width: { ideal: 960 }, height: { ideal: 540 } };
    const stream = await navigator.mediaDevices.getUserMedia({ audio: true, video });
    const release = (): void => {
      for (const track of stream.getTracks()) track.stop();
    };
    try {
      if (this.#isDiscarded) release();
      else this.#record(stream, release);
    } catch (error) {
      this.stop();
      release();
      throw error;
    }
  }

  #record(stream: MediaStream, release: () => void): void {
    const mimeType = TYPES[this.kind].find((type) => MediaRecorder.isTypeSupported(type));
    const recorder = new MediaRecorder(stream, { mimeType, audioBitsPerSecond: 48_000, videoBitsPerSecond: 1_200_000 });
    const [parts, context, since] = [[] as Blob[], new AudioContext(), performance.now()];
    const analyser = new AnalyserNode(context, { fftSize: 4096 });
    const samples = new Float32Array(analyser.fftSize);
    const timer = setInterval(() => {
      analyser.getFloatTimeDomainData(samples);
      const level = samples.reduce((peak, sample) => Math.max(peak, Math.abs(sample)), 0);
      this.elapsedMs.value = performance.now() - since;
      // A hidden tab gets fewer ticks.
      while (this.levels.length < this.elapsedMs.value / TICK_MS) this.levels.push(Math.min(level, 1));
      if (this.elapsedMs.value >= LONGEST_MS[this.kind]) this.stop();
    }, TICK_MS);
    this.#stop = () => {
      this.#stop = undefined;
      clearInterval(timer);
      this.elapsedMs.value = performance.now() - since;
      if (recorder.state !== "inactive") recorder.stop();
      release();
      void context.close();
    };
    context.createMediaStreamSource(stream).connect(analyser);
    recorder.ondataavailable = ({ data }) => parts.push(data);
    // Also after an error, or when the device was unplugged.
    recorder.onstop = () => {
      this.stop();
      if (!this.#isDiscarded) this.#finish(parts, (parts[0]?.type || mimeType)?.split(";")[0] ?? "");
    };
    for (const track of stream.getTracks()) track.onended = () => this.stop();
    recorder.start();
    this.state.value = { name: "recording", stream };
  }

  #finish(parts: Blob[], type: string): void {
    const stamp = new Date().toISOString().slice(0, 19).replace(/\D/g, "-");
    const file = new File(parts, `${this.kind}-${stamp}.${type === "audio/mp4" ? "m4a" : type.split("/")[1]}`, {
      type,
    });
    this.state.value = file.size
      ? { name: "recorded", file, address: URL.createObjectURL(file) }
      : { name: "failed", problem: t.media.nothingRecorded };
  }
}

function problemOf({ name }: Error, kind: "voice" | "video"): string {
  if (!isSecureContext) return t.media.needsHttps;
  const words = t.media.device[kind];
  if (name === "NotAllowedError") return words.denied;
  return name === "NotFoundError" ? words.missing : words.failed;
}
