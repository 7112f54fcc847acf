// The bots of one conversation: who they are, what they offer, and what the user sends to them alone.

import { signal } from "@preact/signals";
import {
  answerOf,
  type BotAnswer,
  Bots,
  type ConversationBot,
  EntityKind,
  type Event,
  keyboardOf,
  Relation,
  type ReplyKeyboard,
  type Signaled,
} from "@stentor/client";
import { readJson, write } from "../../../shared/storage.js";
import { accountKey } from "./account.js";
import { BotAnswers } from "./bot-answers.js";
import { coalesce } from "./coalesce.js";
import type { Room } from "./room.js";

export class RoomBots {
  /** Undefined until the server has told. */
  readonly #listed = signal<ConversationBot[] | undefined>(undefined);
  readonly answers: BotAnswers = new BotAnswers(() => this.#lastSeq());
  /** The presses that wait for their answers, by `pressKey`. */
  readonly pressed = signal<string[]>([]);
  /** The reply keyboard that the user has opened or closed by hand. */
  readonly toggled = signal<{ seq: bigint; isOpen: boolean } | undefined>(undefined);
  #head = 0n;
  #keyboardSeq: bigint | undefined;

  constructor(private readonly room: Room) {}

  /** The bots that can be used here. */
  get all(): ConversationBot[] {
    return this.room.isEncrypted ? [] : (this.#listed.value ?? []);
  }

  /** Whether `all` can be relied on. */
  get isKnown(): boolean {
    return this.room.isEncrypted || !!this.#listed.value;
  }

  isBot(user: string): boolean {
    return this.room.chat.people.isBot(user) || this.all.some((bot) => bot.user === user);
  }

  readonly load: () => Promise<void> = coalesce(
    async () => {
      const { client, id: conversation, isEncrypted } = this.room;
      if (!isEncrypted) this.#listed.value = (await client.call(Bots.method.listInConversation, { conversation })).bots;
    },
    (error) => {
      // After a final refusal, the composer must not wait for the list.
      if (!Object(error).retryable) this.#listed.value ??= [];
    },
  );

  /** Presses a button, and returns the bot's answer; undefined if none comes in time. */
  async press({ seq, sender }: Event, data: string): Promise<BotAnswer | undefined> {
    const [{ client, id: conversation }, key] = [this.room, pressKey(seq, data)];
    this.pressed.value = [...this.pressed.value, key];
    try {
      return await this.answers.ask(sender, () => client.call(Bots.method.pressButton, { conversation, seq, data }));
    } finally {
      this.pressed.value = this.pressed.value.filter((other) => other !== key);
    }
  }

  /** Sends a command to a bot alone, and returns its answer as `press` does. */
  async invoke(bot: string, text: string, thread?: bigint): Promise<BotAnswer | undefined> {
    const { client, chat, id: conversation } = this.room;
    const note = this.answers.add(chat.user, { text }, thread);
    try {
      return await this.answers.ask(bot, () => client.call(Bots.method.invoke, { conversation, bot, text }));
    } catch (error) {
      this.answers.dismiss(note);
      throw error;
    }
  }

  /** The last reply keyboard. The browser remembers its message, which may be older than the loaded ones. */
  keyboard(): { event: Event; keyboard: ReplyKeyboard } | undefined {
    if (!this.all.length) return undefined;
    const [{ timeline }, key] = [this.room, accountKey("keyboard", this.room.id)];
    const isOfBot = ({ sender }: Event): boolean => this.all.some(({ user }) => user === sender);
    const last = timeline.events.findLast((event) => isOfBot(event) && this.#hasKeyboardForUser(event));
    this.#keyboardSeq ??= BigInt(readJson<string>("localStorage", key) ?? 0);
    if (last && last.seq > this.#keyboardSeq) {
      this.#keyboardSeq = last.seq;
      write("localStorage", key, JSON.stringify(String(last.seq)));
    }
    const event = this.#keyboardSeq ? timeline.find(this.#keyboardSeq) : undefined;
    const keyboard = event && isOfBot(event) ? keyboardOf(event) : undefined;
    return event && keyboard?.rows.length ? { event, keyboard } : undefined;
  }

  #hasKeyboardForUser(event: Event): boolean {
    const [keyboard, { chat, partner, timeline }] = [keyboardOf(event), this.room];
    if (!keyboard?.selective || partner) return !!keyboard;
    const isMentioned = event.entities.some(({ kind, value }) => kind === EntityKind.MENTION && value === chat.user);
    return isMentioned || (event.aboutSeq > 0n && timeline.find(event.aboutSeq)?.sender === chat.user);
  }

  /** Views check again that the sender is a bot, since its profile may still be loading. */
  onSignal(signal: Signaled): void {
    const [answer, { user: bot }] = [answerOf(signal), signal];
    if (!answer || this.room.isEncrypted) return;
    if (this.room.chat.people.profile(bot) && !this.isBot(bot)) return;
    this.answers.received(bot, answer);
  }

  onEvent(event: Event): void {
    if (event.seq > this.#head) this.#head = event.seq;
    if (event.relation === Relation.CLEARED) this.answers.clear();
  }

  #lastSeq(): bigint {
    const known = this.room.info.peek()?.head ?? 0n;
    return known > this.#head ? known : this.#head;
  }
}

export function pressKey(seq: bigint, data: string): string {
  return `${seq} ${data}`;
}
