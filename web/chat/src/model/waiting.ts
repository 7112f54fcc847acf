// Who cannot read the encrypted messages of a conversation yet.

import { type Signal, signal } from "@preact/signals";
import { type WaitingUser, waitsFor } from "@stentor/client";
import { coalesce } from "./coalesce.js";
import type { Room } from "./room.js";

/** No event tells that one participant of a group has got a message, so the list is read again while it is not empty. */
const REFRESH_MS = 15_000;

export class Waiting {
  readonly users: Signal<WaitingUser[]> = signal([]);

  constructor(private readonly room: Room) {}

  has(seq: bigint): boolean {
    return this.users.value.some((user) => waitsFor(user, seq));
  }

  /** Keeps `users` current, until the returned function is called. */
  watch(): () => void {
    const { room, users } = this;
    const { encryption, client } = room.chat;
    // What fails is read again with the next change.
    const load = coalesce(
      async () => {
        users.value = (await encryption.keys.listWaiting({ conversation: room.id })).users;
      },
      () => {},
    );
    const loadIfWaiting = (): void => {
      if (users.peek().length && !document.hidden) void load();
    };
    const timer = setInterval(loadIfWaiting, REFRESH_MS);
    const stops = [
      encryption.version.subscribe(load),
      room.participants.subscribe(load),
      room.marks.subscribe(loadIfWaiting),
      client.on("encryption", ({ notice }) => {
        if (notice.case === "waiting" && notice.value === room.id) void load();
      }),
    ];
    return () => {
      clearInterval(timer);
      for (const stop of stops) stop();
    };
  }
}
