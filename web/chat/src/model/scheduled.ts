// The user's scheduled messages in one conversation. The server announces no changes, so the list is read again when one is likely.

import { create } from "@bufbuild/protobuf";
import { type Signal, signal } from "@preact/signals";
import { type Event, EventSchema, inThread, isThreadOnly, type Message, type ScheduledMessage } from "@stentor/client";
import { write } from "../../../shared/storage.js";
import { accountKey } from "./account.js";
import { coalesce } from "./coalesce.js";
import type { Room } from "./room.js";

/** After its time a message is sent or has failed, unless slow mode delays it. */
const CHECK_MS = { least: 2_000, most: 60_000, mostInBackground: 3_600_000 };

/** The first name of the notes that mark conversations with scheduled messages. No call lists those. */
export const SCHEDULED = "scheduled";

export class Scheduled {
  /** The earliest first. */
  readonly all: Signal<ScheduledMessage[]> = signal([]);
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isWatched = false;

  constructor(private readonly room: Room) {}

  get failed(): number {
    return this.all.value.filter(({ refusal }) => refusal).length;
  }

  /** Keeps the list up to date. Returns what ends it. Afterwards it is still read when a message is due. */
  watch(): () => void {
    const { client, id, chat } = this.room;
    const load = (): void => void this.load();
    const stops = [
      client.on("status", ({ state }) => state === "online" && load()),
      client.on("message", ({ sender }, of) => of === id && sender === chat.user && this.all.peek().length && load()),
    ];
    addEventListener("focus", load);
    this.#isWatched = true;
    load();
    return () => {
      for (const stop of stops) stop();
      removeEventListener("focus", load);
      this.#isWatched = false;
    };
  }

  readonly load: () => Promise<void> = coalesce(
    async () => {
      const all: ScheduledMessage[] = [];
      let after = "";
      do {
        const page = await this.room.client.listScheduled({ conversation: this.room.id, after });
        all.push(...page.messages);
        after = page.next;
      } while (after);
      this.all.value = all.sort((a, b) => Number(a.atMs - b.atMs));
      clearTimeout(this.#timer);
      const next = all.find(({ refusal }) => !refusal);
      this.#mark(all.length > 0);
      if (!next) return;
      const aheadMs = Number(next.atMs) - Date.now();
      // In the background, an overdue message is checked ever more rarely.
      const waitMs = (this.#isWatched ? Math.max(aheadMs, 0) : Math.abs(aheadMs)) + CHECK_MS.least;
      this.#timer = setTimeout(
        this.load,
        Math.min(waitMs, this.#isWatched ? CHECK_MS.most : CHECK_MS.mostInBackground),
      );
    },
    (error) => {
      if (["NOT_A_PARTICIPANT", "UNKNOWN_CONVERSATION"].includes(Object(error).reason)) this.#mark(false);
      else this.room.chat.reportUnlessPassing(error);
    },
  );

  #mark(hasAny: boolean): void {
    if (!this.room.chat.isSignedOut.value)
      write("localStorage", accountKey(SCHEDULED, this.room.id), hasAny ? "1" : undefined);
  }

  async add(message: Exclude<Message, string>, atMs: number): Promise<void> {
    const { client, id: conversation } = this.room;
    await client.schedule({ message: { ...message, conversation, clientId: "" }, atMs: BigInt(atMs) });
    await this.load();
  }

  async cancel({ id, atMs }: ScheduledMessage): Promise<void> {
    try {
      await this.room.client.unschedule({ conversation: this.room.id, id, atMs });
    } finally {
      void this.load();
    }
  }

  /** Cancels first: that is refused if the server has sent the message meanwhile, so it never goes out twice. */
  async sendNow(scheduled: ScheduledMessage): Promise<void> {
    await this.cancel(scheduled);
    const { $typeName, $unknown, id, atMs, refusal, user, ...message } = scheduled;
    this.room.send(isThreadOnly({ ...message, clientId: "" }) ? inThread(message.replyTo, message) : message);
  }
}

/** As it will look. */
export function preview({ kind, contentType, body, entities }: ScheduledMessage, sender: string): Event {
  const content: Event["content"] =
    !contentType || contentType.startsWith("text/")
      ? { case: "text", value: new TextDecoder().decode(body) }
      : { case: "body", value: body };
  return create(EventSchema, { kind, sender, contentType, entities, content });
}
