// Plays the other devices' microphones, so that sound does not depend on what the application shows.

import type { ProblemReason } from "./types.js";

export class Playback {
  readonly problems = new Set<ProblemReason>();
  readonly #players = new Map<MediaStream, HTMLAudioElement>();
  #speaker = "";

  constructor(private readonly changed: () => void) {}

  get speaker(): string | undefined {
    return this.#speaker || undefined;
  }

  setStreams(streams: MediaStream[]): void {
    for (const [stream, player] of this.#players) {
      if (streams.includes(stream)) continue;
      player.srcObject = null;
      this.#players.delete(stream);
    }
    for (const stream of streams.filter((stream) => !this.#players.has(stream))) {
      const player = Object.assign(new Audio(), { srcObject: stream });
      this.#players.set(stream, player);
      if (this.#speaker) player.setSinkId(this.#speaker).catch(() => {});
      void this.#play(player);
    }
  }

  /** A speaker that cannot be used changes nothing. Returns whether it could. */
  async setSpeaker(id: string): Promise<boolean> {
    try {
      // The new element tests the id while nobody else is in the call.
      await Promise.all([new Audio(), ...this.#players.values()].map((player) => player.setSinkId(id)));
      this.#speaker = id;
      return true;
    } catch {
      return false;
    }
  }

  async resume(): Promise<void> {
    this.problems.delete("AUDIO_BLOCKED");
    // `play` settles only when audio arrives.
    for (const player of this.#players.values()) void this.#play(player);
    this.changed();
  }

  async #play(player: HTMLAudioElement): Promise<void> {
    try {
      await player.play();
    } catch (error) {
      if (Object(error).name !== "NotAllowedError") return;
      this.problems.add("AUDIO_BLOCKED");
      this.changed();
    }
  }
}
