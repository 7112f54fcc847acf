// The cases that the timelines of both SDKs must pass: a page of history, live events, and the lines that the user "ann" sees.

import { readFileSync } from "node:fs";
import { create, fromJson, type JsonValue } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { text } from "./content.js";
import { Emitter } from "./emitter.js";
import { type HistoryResponse, HistoryResponseSchema } from "./gen/stentor/v1/client_pb.js";
import { type Event, EventSchema } from "./gen/stentor/v1/event_pb.js";
import { Timeline } from "./timeline.js";
import type { Told } from "./told.js";

interface Case {
  name: string;
  history: JsonValue[];
  live: JsonValue[];
  lines: string[];
  /** The timeline must then read from the server. */
  reads?: boolean;
  thread?: number;
  maxEvents?: number;
  stays?: boolean;
  hasOlder?: boolean;
  hasNewer?: boolean;
}

const cases: Case[] = JSON.parse(readFileSync(new URL("../../timeline-cases.json", import.meta.url), "utf8"));
const turn = (): Promise<void> => new Promise((done) => setImmediate(done));

/** Answers the first read, and no other. */
class Server extends Emitter<Told> {
  identity = { app: "a", user: "ann", device: "d" };
  reads = 0;

  constructor(private readonly events: Event[]) {
    super();
  }

  history(): Promise<HistoryResponse> {
    const page = create(HistoryResponseSchema, { events: this.events, head: this.events.at(-1)?.seq });
    return this.reads++ ? new Promise(() => {}) : Promise.resolve(page);
  }

  stream(event: Event): void {
    this.emit("event", event, "c");
  }
}

function line(event: Event): string {
  if (event.hidden) return `${event.hidden.from}-${event.hidden.to} hidden`;
  return [
    `${event.seq} ${event.sender}: ${event.deleted ? "deleted" : (text(event) ?? "")}`,
    ...(event.editedSeq && !event.deleted ? ["edited"] : []),
    ...event.reactions.map(({ reaction, count, own }) => `${reaction}${count}${own ? "!" : ""}`),
    ...(event.pinned ? ["pinned"] : []),
    ...(event.replies ? [`replies=${event.replies}/${event.unreadReplies}`] : []),
  ].join(" ");
}

test.each(cases)("$name", async ({ history, live, thread = 0, maxEvents, stays, ...wanted }) => {
  const server = new Server(history.map((json) => fromJson(EventSchema, json)));
  const timeline = new Timeline(server, "c", { thread: BigInt(thread), maxEvents });
  timeline.follows = !stays;
  await turn();
  for (const json of live) server.stream(fromJson(EventSchema, json));
  await turn();
  timeline.close();
  expect(timeline.events.map(line)).toEqual(wanted.lines);
  expect([server.reads > 1, timeline.hasOlder, timeline.hasNewer]).toEqual(
    [wanted.reads, wanted.hasOlder, wanted.hasNewer].map(Boolean),
  );
});
