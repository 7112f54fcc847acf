// The answers that bots are writing, from `Bots/AppendText` and `Bots/StreamText`. Each ends with its message, or by silence.

import type { Client } from "../client.js";
import { text } from "../content.js";
import { Bots } from "../gen/stentor/v1/api_pb.js";
import type { Signaled } from "../gen/stentor/v1/client_pb.js";
import type { Event } from "../gen/stentor/v1/event_pb.js";
import { Cell, Lazy, type ReadableStore, stable } from "../stores/store.js";
import { endedStream, partOf, streamedOf, type TextPart } from "./signals.js";

export interface GrowingAnswer {
  readonly bot: string;
  readonly stream: string;
  /** All of it so far. */
  readonly text: string;
}

type Source = Pick<Client, "on" | "call" | "getProfiles">;

/** An answer whose bot has gone silent is removed after this time. */
export const SILENCE_MS = 30_000;
/** Signals and events take different ways, so an answer's last signals can follow its message. */
const LATE_MS = 3_000;
/** The wait after a catch-up that has brought nothing. */
const RETRY_DELAY_MS = 1_000;
const MAX = { answers: 10, bytes: 1 << 20, senders: 1_000 };
/** Telegram's `sendMessage` cannot name the draft that it ends. */
const DRAFT = "telegram-";

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);
const decode = (bytes: Uint8Array): string => new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);

class Answer {
  /** The bytes of `value.text`. */
  length = 0;
  /** The bytes that the server has at least. */
  known = 0;
  /** No catch-up starts before this time. It is infinite during one. */
  idleAt = 0;
  timer: ReturnType<typeof setTimeout> | undefined;

  constructor(public value: GrowingAnswer) {}

  /** A part after a gap only tells the length. */
  add({ offset, text }: Omit<TextPart, "stream">): void {
    const end = offset + encode(text).length;
    if (end > MAX.bytes) return;
    this.known = Math.max(this.known, end);
    if (offset > this.length) return;
    let before = this.value.text;
    if (offset < this.length) {
      const bytes = encode(before);
      // A catch-up can overtake the parts that it contains.
      if (text && end <= this.length && decode(bytes.subarray(offset, end)) === text) return;
      before = decode(bytes.subarray(0, offset));
      this.known = end;
    }
    [this.value, this.length] = [{ ...this.value, text: before + text }, end];
  }

  replace(text: string): void {
    this.value = { ...this.value, text };
    this.known = this.length = encode(text).length;
  }
}

/** Create one for each client, before the answers begin. Signals of users who are no bots are ignored. */
export class GrowingAnswers {
  readonly #cells = new Lazy((id) => new Cell<readonly GrowingAnswer[]>([], () => this.#update(id)));
  readonly #answers = new Map<string, Answer[]>();
  /** The messages that have just ended answers. */
  readonly #ended = new Set<{ conversation: string; message: Event }>();
  /** Undefined while the profile loads. */
  readonly #isBot = new Map<string, boolean | undefined>();

  constructor(private readonly client: Source) {
    client.on("signal", (signal) => this.#signal(signal));
    client.on("message", (message, conversation) => this.#message(conversation, message));
    client.on("ended", (conversation) => this.#remove(conversation, () => true));
    client.on("status", ({ state }) => {
      for (const conversation of state === "closed" ? this.#answers.keys() : []) this.#remove(conversation, () => true);
    });
  }

  /** The answers of a conversation, in the order in which they began. Missed parts are loaded while it has a subscriber. */
  of(conversation: string): ReadableStore<readonly GrowingAnswer[]> {
    return this.#cells.of(conversation);
  }

  #signal(signal: Signaled): void {
    const [part, whole, { conversation, user: bot }] = [partOf(signal), streamedOf(signal), signal];
    const { stream } = part ?? whole ?? {};
    if (!stream || this.#isBot.get(bot) === false) return;
    const isLate = (message: Event): boolean =>
      ends(message, { bot, stream }) &&
      (part ? text(message).includes(part.text) : text(message).startsWith(whole?.text ?? ""));
    if ([...this.#ended].some((ended) => ended.conversation === conversation && isLate(ended.message))) return;
    const answer = this.#find(conversation, bot, stream);
    if (part) answer.add(part);
    else answer.replace(whole?.text ?? "");
    clearTimeout(answer.timer);
    answer.timer = setTimeout(() => this.#remove(conversation, (other) => other === answer), SILENCE_MS);
    if (!this.#isBot.has(bot)) void this.#verify(bot);
    this.#update(conversation);
  }

  #find(conversation: string, bot: string, stream: string): Answer {
    const all = this.#answers.get(conversation) ?? [];
    const known = all.find(({ value }) => value.bot === bot && value.stream === stream);
    if (known) return known;
    const answer = new Answer({ bot, stream, text: "" });
    if (all.length === MAX.answers) clearTimeout(all.shift()?.timer);
    this.#answers.set(conversation, [...all, answer]);
    return answer;
  }

  async #verify(user: string): Promise<void> {
    if (this.#isBot.size >= MAX.senders) this.#isBot.clear();
    this.#isBot.set(user, undefined);
    const response = await this.client.getProfiles({ users: [user] }).catch(() => undefined);
    // After a failure, the next signal asks again.
    if (!response) return void this.#isBot.delete(user);
    const isBot = response.profiles[0]?.profile?.fields["stentor.bot"] === "true";
    this.#isBot.set(user, isBot);
    for (const conversation of this.#answers.keys())
      this.#remove(conversation, ({ value }) => !isBot && value.bot === user);
  }

  #message(conversation: string, message: Event): void {
    const isOver = ({ value }: Answer): boolean => ends(message, value);
    if (endedStream(message) === undefined && !this.#answers.get(conversation)?.some(isOver)) return;
    const ended = { conversation, message };
    this.#ended.add(ended);
    Object(setTimeout(() => this.#ended.delete(ended), LATE_MS)).unref?.();
    this.#remove(conversation, isOver);
  }

  #remove(conversation: string, isOver: (answer: Answer) => boolean): void {
    const all = this.#answers.get(conversation) ?? [];
    for (const answer of all.filter(isOver)) clearTimeout(answer.timer);
    const kept = all.filter((answer) => !isOver(answer));
    if (kept.length) this.#answers.set(conversation, kept);
    else this.#answers.delete(conversation);
    this.#update(conversation);
  }

  #update(conversation: string): void {
    const cell = this.#cells.of(conversation);
    const answers = this.#answers.get(conversation)?.filter(({ value }) => this.#isBot.get(value.bot)) ?? [];
    // After a catch-up without text, the answer has begun before the user joined.
    const shown = answers.filter(({ length, known, idleAt }) => length || !(known || idleAt)).map(({ value }) => value);
    cell.set(stable(cell.getSnapshot(), shown));
    for (const answer of cell.isActive ? answers : [])
      if (answer.length < answer.known && answer.idleAt <= Date.now()) void this.#catchUp(conversation, answer);
  }

  async #catchUp(conversation: string, answer: Answer): Promise<void> {
    const [{ bot: user, stream }, offset] = [answer.value, answer.length];
    answer.idleAt = Infinity;
    const response = await this.client
      .call(Bots.method.getText, { conversation, user, stream, offset })
      .catch(() => undefined);
    if (response?.text) answer.add({ offset, text: response.text });
    if (response) answer.known = response.length;
    // Without progress, only a later part causes another attempt.
    answer.idleAt = answer.length > offset ? 0 : Date.now() + RETRY_DELAY_MS;
    this.#update(conversation);
  }
}

function ends(message: Event, { bot, stream }: Omit<GrowingAnswer, "text">): boolean {
  return message.sender === bot && (endedStream(message) === stream || stream.startsWith(DRAFT));
}
