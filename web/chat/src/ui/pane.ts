// What a list of messages and its composer share: of a conversation, or of one of its threads.

import { create } from "@bufbuild/protobuf";
import { type Signal, signal } from "@preact/signals";
import {
  type Event,
  EventKind,
  EventSchema,
  forwardedFrom,
  inThread,
  isThreadOnly,
  type Message,
  notAmong,
  type Send,
  type Timeline,
} from "@stentor/client";
import { useLayoutEffect, useReducer } from "preact/hooks";
import { editDraft } from "../model/compose.js";
import type { Target } from "../model/links.js";
import type { Outcome } from "../model/outcomes.js";
import type { Room, Writing } from "../model/room.js";
import type { Scheduled } from "../model/scheduled.js";
import type { Arrival } from "../model/threads.js";
import { t } from "../texts/index.js";
import { Scroller } from "./scroller.js";

/** What is open beside the conversation: one of its lists, or the thread of this event. */
export type Side = "details" | "pins" | "scheduled" | "search" | "threads" | bigint | undefined;

/** The dialog that follows a message's actions. */
export type MenuStep = "delete" | "forward" | "reactors" | "emoji" | "report" | "card";

export interface Vanishing {
  vanishAfterMs: bigint;
  vanishFromRead: boolean;
}

type Fields = Exclude<Message, string>;

/** How long the message that a link has led to stays marked. */
const MARKED_MS = 6_000;
/** The timer of the next message stays with its draft while the user is elsewhere. */
const timers = new WeakMap<Writing, Signal<Vanishing | undefined>>();

export class Pane {
  readonly scroller: Scroller;
  readonly task: Writing["task"];
  readonly menu = signal<{ seq: bigint; anchor: Element; step?: MenuStep } | undefined>(undefined);
  readonly marked = signal(0n);
  /** The timer of the next message, instead of the conversation's. */
  readonly vanishing: Signal<Vanishing | undefined>;
  /** The next reply in this thread also shows in the main list. */
  readonly isBroadcast = signal(false);
  readonly scheduled: Scheduled;
  readonly arrival: Signal<Arrival>;
  /** The reply that the open thread is asked to show. */
  readonly wantedReply = signal(0n);
  #markTimer: ReturnType<typeof setTimeout> | undefined;

  /** The pane of a thread names that of the main list. */
  constructor(
    readonly room: Room,
    readonly timeline: Timeline,
    readonly side: Signal<Side>,
    readonly thread?: bigint,
    main?: Pane,
  ) {
    const writing = room.writing(thread);
    this.scroller = new Scroller(timeline);
    this.task = writing.task;
    this.vanishing = timers.get(writing) ?? signal(undefined);
    timers.set(writing, this.vanishing);
    this.scheduled = room.scheduled;
    this.arrival = main?.arrival ?? signal({ read: room.unread.read.peek(), mentions: [], threads: new Map() });
  }

  /** The sends that this list shows below its events. */
  get outgoing(): Outcome[] {
    const { room, timeline, thread } = this;
    return notAmong(room.outcomes.all.value, timeline.events, room.chat.user).filter(({ send, refusal }) =>
      thread ? send.replyTo === thread : refusal || !isThreadOnly(send),
    );
  }

  edit(loaded: Event): void {
    const event = this.room.changed(loaded);
    // The changed text would stand under its author's name.
    if (forwardedFrom(event) !== undefined || !this.#mayDropEdit()) return;
    this.task.value = { kind: "edit", event, draft: editDraft(this.room, event) };
  }

  /** The task's event has the send's client id, and no seq. */
  editPending({ clientId, text, entities, fields }: Send): void {
    const [sender, content] = [this.room.chat.user, { case: "text", value: text } as const];
    this.edit(create(EventSchema, { kind: EventKind.MESSAGE, sender, clientId, content, entities, fields }));
  }

  reply(event: Event): void {
    if (this.#mayDropEdit()) this.task.value = { kind: "reply", event };
  }

  /** Asks before changes that are not saved give way to another task. */
  #mayDropEdit(): boolean {
    const task = this.task.value;
    const isChanged = task?.kind === "edit" && task.draft.text.value !== editDraft(this.room, task.event).text.value;
    return !isChanged || confirm(t.composer.discardEdit);
  }

  /** A message with what the user has chosen for it here: its thread and its timer. */
  prepare(message: Fields): Fields {
    const timed = { ...message, ...this.vanishing.value };
    if (!this.thread) return timed;
    return this.isBroadcast.value ? { ...timed, replyTo: this.thread } : inThread(this.thread, timed);
  }

  /** The choices hold for one message. */
  sent(): void {
    [this.vanishing.value, this.isBroadcast.value] = [undefined, false];
  }

  send(message: Fields): void {
    this.room.send(this.prepare(message));
    this.sent();
  }

  /** Brings a message into sight and marks it, in its thread if it has one. */
  show({ seq, thread }: Omit<Target, "conversation">): void {
    if (thread) {
      this.wantedReply.value = seq === thread ? 0n : seq;
      this.side.value = thread;
      return;
    }
    this.scroller.jump(seq);
    this.marked.value = seq;
    clearTimeout(this.#markTimer);
    this.#markTimer = setTimeout(() => (this.marked.value = 0n), MARKED_MS);
  }

  /** The user has read the replies to `seq` up to here. */
  readThread(seq: bigint, uptoSeq: bigint): void {
    const { client, chat, id: conversation } = this.room;
    const arrival = this.arrival.peek();
    if (uptoSeq <= (arrival.threads.get(seq) ?? 0n)) return;
    client.readThread({ conversation, seq, uptoSeq }).then(
      () => {
        const now = this.arrival.peek();
        this.arrival.value = { ...now, threads: new Map(now.threads).set(seq, uptoSeq) };
        void this.room.timeline.refresh(seq);
      },
      (error) => chat.reportUnlessPassing(error),
    );
  }
}

/** Draws the component again whenever the timeline changes. */
export function useTimeline(timeline: Timeline): void {
  const [, changed] = useReducer<number, void>((count) => count + 1, 0);
  useLayoutEffect(() => timeline.on("change", changed), [timeline]);
}

export const isVisible: Signal<boolean> = signal(!document.hidden);

document.addEventListener("visibilitychange", () => {
  isVisible.value = !document.hidden;
});
