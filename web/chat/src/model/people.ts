// Profiles and presence of users. A profile is watched from when it is first shown.

import { batch, type Signal, signal } from "@preact/signals";
import type { Client, Profile, UserPresence } from "@stentor/client";
import { coalesce } from "./coalesce.js";
import { Names } from "./names.js";

const PER_CALL = 100;

export class People extends Names {
  readonly #profiles = new Map<string, Signal<Profile | undefined>>();
  readonly #wanted = new Set<string>();
  readonly #presence = signal(new Map<string, UserPresence>());

  constructor(private readonly client: Client) {
    super();
    client.on("presence", (users) => {
      this.#presence.value = new Map([...this.#presence.value, ...users.map((told) => [told.user, told] as const)]);
    });
    client.on("status", ({ state }) => state === "online" && this.refresh(...this.#profiles.keys()));
    client.on("profiles", (users) => this.refresh(...users.filter((user) => this.#profiles.has(user))));
  }

  profile(user: string): Profile | undefined {
    if (!this.#profiles.has(user)) this.refresh(user);
    return this.#profiles.get(user)?.value;
  }

  presence(user: string): UserPresence | undefined {
    return this.#presence.value.get(user);
  }

  refresh(...users: string[]): void {
    for (const user of users) {
      if (!this.#profiles.has(user)) this.#profiles.set(user, signal(undefined));
      this.#wanted.add(user);
    }
    void this.#load();
  }

  // After a failure ids stand for names, until the next connection.
  readonly #load = coalesce(
    async () => {
      const users = [...this.#wanted].slice(0, PER_CALL);
      if (!users.length) return;
      for (const user of users) this.#wanted.delete(user);
      const { profiles, left } = await this.client.watchProfiles({ users });
      batch(() => {
        for (const { user, profile } of profiles) {
          const known = this.#profiles.get(user);
          if (known) known.value = profile;
        }
      });
      this.refresh(...left);
    },
    () => {},
  );
}
