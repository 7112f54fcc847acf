// Who cannot read the encrypted messages of a conversation yet.

import { type Signal, signal } from "@preact/signals";
import { WaitingCause, type WaitingUser, waitsFor } from "@stentor/client";
import { coalesce } from "./coalesce.js";
import type { Room } from "./room.js";

/** No event tells that one participant of a group has got a copy, so the list is polled. The interval doubles until there is news. */
const FIRST_POLL_MS = 15_000;
const LAST_POLL_MS = 16 * 60_000;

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
    let timer: ReturnType<typeof setTimeout> | undefined;
    let intervalMs = FIRST_POLL_MS;
    // What fails is read again with the next change or poll.
    const load = coalesce(
      async () => {
        users.value = (await encryption.keys.listWaiting({ conversation: room.id })).users;
      },
      () => {},
    );
    // A user's first device comes with a notice or a new epoch.
    const loadIfAsked = (): void => {
      if (users.peek().some(({ cause }) => cause !== WaitingCause.NO_DEVICE)) void load();
    };
    const poll = (): void => {
      if (!document.hidden) {
        loadIfAsked();
        intervalMs = Math.min(2 * intervalMs, LAST_POLL_MS);
      }
      timer = setTimeout(poll, intervalMs);
    };
    const reload = (): void => {
      clearTimeout(timer);
      intervalMs = FIRST_POLL_MS;
      timer = setTimeout(poll, intervalMs);
      void load();
    };
    const stops = [
      encryption.version.subscribe(reload),
      room.participants.subscribe(reload),
      room.marks.subscribe(loadIfAsked),
      client.on("encryption", ({ notice }) => {
        if (notice.case === "waiting" && notice.value === room.id) reload();
      }),
    ];
    return () => {
      clearTimeout(timer);
      for (const stop of stops) stop();
    };
  }
}
