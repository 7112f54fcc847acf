// Names and presence of users. A name is asked for when it is first shown.

import { batch, type Signal, signal } from "@preact/signals";
import type { Client, UserPresence } from "@stentor/client";
import { coalesce } from "./coalesce.js";

const PER_CALL = 100;

export class People {
  readonly #names = new Map<string, Signal<string>>();
  readonly #wanted = new Set<string>();
  readonly #presence = signal(new Map<string, UserPresence>());

  constructor(private readonly client: Client) {
    client.on("presence", (users) => {
      this.#presence.value = new Map([...this.#presence.value, ...users.map((told) => [told.user, told] as const)]);
    });
    client.on("status", (status) => status.state === "online" && this.#load());
  }

  /** The name of the profile, or the id. */
  readonly name = (user: string): string => {
    if (!user) return "Deleted user";
    if (!this.#names.has(user)) this.refresh(user);
    return this.#names.get(user)?.value || user;
  };

  presence(user: string): UserPresence | undefined {
    return this.#presence.value.get(user);
  }

  refresh(user: string): void {
    if (!this.#names.has(user)) this.#names.set(user, signal(""));
    this.#wanted.add(user);
    void this.#load();
  }

  // After a failure ids stand for names, until the next connection.
  readonly #load = coalesce(
    async () => {
      if (!this.#wanted.size) return;
      const { profiles } = await this.client.getProfiles({ users: [...this.#wanted].slice(0, PER_CALL) });
      batch(() => {
        for (const { user, profile } of profiles) {
          this.#wanted.delete(user);
          const name = this.#names.get(user);
          if (name) name.value = profile?.name?.trim() ?? "";
        }
      });
      if (profiles.length) void this.#load();
    },
    () => {},
  );
}
