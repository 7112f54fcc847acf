// What a list of messages and its composer share: of a conversation, or of one of its threads.

import { type Signal, signal } from "@preact/signals";
import type { Event, Timeline } from "@stentor/client";
import { useLayoutEffect, useReducer } from "preact/hooks";
import { editDraft } from "../model/compose.js";
import type { Room, Writing } from "../model/room.js";
import { Scroller } from "./scroller.js";

/** What is open beside the conversation: its details, its pins, or the thread of this event. */
export type Side = "details" | "pins" | bigint | undefined;

export class Pane {
  readonly scroller: Scroller;
  readonly task: Writing["task"];
  readonly menu = signal<{ seq: bigint; anchor: Element } | undefined>(undefined);

  constructor(
    readonly room: Room,
    readonly timeline: Timeline,
    readonly side: Signal<Side>,
    readonly thread?: bigint,
  ) {
    this.scroller = new Scroller(timeline);
    this.task = room.writing(thread).task;
  }

  edit(event: Event): void {
    this.task.value = { kind: "edit", event, draft: editDraft(this.room, event) };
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
