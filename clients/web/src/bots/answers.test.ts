// Growing answers, in the orders in which signals, responses and events can arrive.

import { create } from "@bufbuild/protobuf";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Emitter } from "../emitter.js";
import { SignaledSchema } from "../gen/stentor/v1/client_pb.js";
import { EventSchema } from "../gen/stentor/v1/event_pb.js";
import type { Told } from "../told.js";
import { GrowingAnswers, SILENCE_MS } from "./answers.js";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Every user but `mallory` is a bot. */
class Room extends Emitter<Told> {
  /** What the leader has of the answer. A response has at most 4 bytes of it. */
  held = "";
  readonly call = vi.fn(async (_: unknown, { offset }: { offset: number }) => ({
    text: this.held.slice(offset, offset + 4),
    length: this.held.length,
  }));
  readonly store = new GrowingAnswers(this as never).of("c");

  async getProfiles({ users }: { users: string[] }): Promise<unknown> {
    return { profiles: [{ profile: { fields: users[0] === "mallory" ? {} : { "stentor.bot": "true" } } }] };
  }

  part(offset: number, text: string, user = "shop"): void {
    this.#signal(user, "text/vnd.stentor.part", `${offset} a\n${text}`);
  }

  whole(stream: string, text: string): void {
    this.#signal("shop", "application/vnd.stentor.stream+json", JSON.stringify({ stream, text }));
  }

  say(sender: string, value: string, fields = {}): void {
    this.emit("message", create(EventSchema, { sender, fields, content: { case: "text", value } }), "c");
  }

  async texts(): Promise<string[]> {
    await vi.advanceTimersByTimeAsync(0);
    return this.store.getSnapshot().map(({ text }) => text);
  }

  #signal(user: string, contentType: string, body: string): void {
    this.emit(
      "signal",
      create(SignaledSchema, { conversation: "c", user, contentType, body: new TextEncoder().encode(body) }),
    );
  }
}

test("parts count bytes, replace what follows them, and come only from bots", async () => {
  const room = new Room();
  room.store.subscribe(() => {});
  room.part(0, "forged", "mallory");
  room.part(9, "forged", "mallory");
  room.part(0, "Grü");
  room.part(4, "ße\n🌍");
  room.part(0, "Grü");
  expect(await room.texts()).toEqual(["Grüße\n🌍"]);
  room.part(4, "n");
  room.part(999_999_999, "beyond any message");
  expect(await room.texts()).toEqual(["Grün"]);
  expect(room.call).not.toHaveBeenCalled();
});

test("missed parts are loaded for a subscriber, and a leader without them is asked once per second", async () => {
  const room = new Room();
  room.held = "0123456789";
  room.part(8, "89");
  expect([await room.texts(), room.call.mock.calls]).toEqual([[], []]);
  room.store.subscribe(() => {});
  expect(await room.texts()).toEqual(["0123456789"]);
  room.held = "";
  room.call.mockClear();
  for (let offset = 12; offset < 20; offset++) {
    room.part(offset, "x");
    expect(await room.texts()).toEqual(["0123456789"]);
  }
  expect(room.call).toHaveBeenCalledTimes(1);
  await vi.advanceTimersByTimeAsync(1_000);
  room.held = "0123456789abxxxxxxxxy";
  room.part(20, "y");
  expect(await room.texts()).toEqual([room.held]);
});

test("a user who may not read the start of an answer sees nothing of it", async () => {
  const room = new Room();
  room.store.subscribe(() => {});
  room.part(8, "89");
  expect([await room.texts(), room.call.mock.calls.length]).toEqual([[], 1]);
});

test("an answer ends by its own bot's message or by silence, and a late signal does not revive it", async () => {
  const room = new Room();
  room.whole("a", "One");
  room.whole("telegram-1", "Draft");
  room.whole("a", "One two");
  room.say("desk", "x", { "stentor.stream": "a" });
  expect(await room.texts()).toEqual(["One two", "Draft"]);
  room.say("shop", "Drafted");
  expect(await room.texts()).toEqual(["One two"]);
  room.say("shop", "One two three", { "stentor.stream": "a" });
  room.whole("a", "One two th");
  room.part(0, "One");
  expect(await room.texts()).toEqual([]);
  room.whole("a", "New");
  vi.advanceTimersByTime(SILENCE_MS - 1);
  room.whole("a", "New one");
  vi.advanceTimersByTime(SILENCE_MS - 1);
  expect(await room.texts()).toEqual(["New one"]);
  vi.advanceTimersByTime(1);
  expect(await room.texts()).toEqual([]);
});
