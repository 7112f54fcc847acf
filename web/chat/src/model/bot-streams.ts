// The answers that bots are writing in one conversation. Each is replaced by a message, or ends by a timeout.

import { signal } from "@preact/signals";
import { type Event, endedStream, type StreamedText, text } from "@stentor/client";

/** A stream whose bot has gone silent is removed after this time. */
export const STREAM_MS = 30_000;
/** Signals and events take different ways, so a stream's last signals can follow its message. */
const LATE_MS = 3_000;
const MAX_STREAMS = 10;
/** Telegram's `sendMessage` cannot name the draft that it ends. */
const DRAFT = "telegram-";

export interface Stream extends StreamedText {
  bot: string;
}

const isSame = (a: Stream, b: Stream): boolean => a.bot === b.bot && a.stream === b.stream;

export class BotStreams {
  readonly all = signal<Stream[]>([]);
  /** The messages that have just ended streams. */
  #ended: Event[] = [];

  received(stream: Stream): void {
    if (this.#ended.some((message) => ends(message, stream) && text(message).startsWith(stream.text))) return;
    const all = this.all.value;
    this.all.value = all.some((known) => isSame(known, stream))
      ? all.map((known) => (isSame(known, stream) ? stream : known))
      : [...all, stream].slice(-MAX_STREAMS);
    // A later text has replaced this object by then.
    setTimeout(() => this.#remove((known) => known === stream), STREAM_MS);
  }

  onMessage(message: Event): void {
    const isOfStream = endedStream(message) !== undefined || this.all.value.some((stream) => ends(message, stream));
    if (!isOfStream) return;
    this.#ended = [...this.#ended, message].slice(-MAX_STREAMS);
    setTimeout(() => (this.#ended = this.#ended.filter((ended) => ended !== message)), LATE_MS);
    this.#remove((stream) => ends(message, stream));
  }

  #remove(isOver: (stream: Stream) => boolean): void {
    if (this.all.value.some(isOver)) this.all.value = this.all.value.filter((stream) => !isOver(stream));
  }
}

function ends(message: Event, { bot, stream }: Stream): boolean {
  return message.sender === bot && (endedStream(message) === stream || stream.startsWith(DRAFT));
}
