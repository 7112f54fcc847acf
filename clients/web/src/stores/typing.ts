// Who is typing in each conversation.

import { type Client, TYPING } from "../client.js";
import { isMessage } from "../wire/record.js";
import { Cell, Lazy, type ReadableStore } from "./store.js";

const TYPING_MS = 5_000;

export class TypingStore {
  readonly #cells = new Lazy(() => new Cell<readonly string[]>([]));
  /** By conversation and user. */
  readonly #timers = new Lazy(() => new Map<string, ReturnType<typeof setTimeout>>());

  constructor(client: Client) {
    client.on("signal", ({ conversation, user, contentType }) => {
      if (contentType === TYPING && user !== client.identity?.user) this.#begin(conversation, user);
    });
    client.on("event", (event, conversation) => isMessage(event) && this.#end(conversation, event.sender));
    client.on("status", ({ state }) => {
      if (state === "online") return;
      for (const [conversation, users] of this.#timers) for (const user of users.keys()) this.#end(conversation, user);
    });
  }

  /** The other users who are typing, in the order in which they began. */
  of(conversation: string): ReadableStore<readonly string[]> {
    return this.#cells.of(conversation);
  }

  #begin(conversation: string, user: string): void {
    const users = this.#timers.of(conversation);
    const before = users.get(user);
    clearTimeout(before);
    users.set(
      user,
      setTimeout(() => this.#end(conversation, user), TYPING_MS),
    );
    if (before === undefined) this.#cells.of(conversation).set([...users.keys()]);
  }

  #end(conversation: string, user: string): void {
    const users = this.#timers.get(conversation);
    clearTimeout(users?.get(user));
    if (users?.delete(user)) this.#cells.of(conversation).set([...users.keys()]);
  }
}
