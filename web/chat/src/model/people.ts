// Profiles and presence of users, from the SDK's stores. A profile is watched from when it is first shown.

import type { ReadonlySignal } from "@preact/signals";
import type { Profile, ReadableStore, Stores, UserPresence } from "@stentor/client";
import { mirror } from "./mirror.js";
import { Names } from "./names.js";

function mirrored<T>(signals: Map<string, ReadonlySignal<T>>, user: string, store: ReadableStore<T>): T {
  const known = signals.get(user) ?? mirror(store);
  signals.set(user, known);
  return known.value;
}

export class People extends Names {
  readonly #profiles = new Map<string, ReadonlySignal<Profile | undefined>>();
  readonly #presence = new Map<string, ReadonlySignal<UserPresence | undefined>>();

  constructor(private readonly stores: Stores) {
    super();
  }

  profile(user: string): Profile | undefined {
    return mirrored(this.#profiles, user, this.stores.profiles.of(user));
  }

  presence(user: string): UserPresence | undefined {
    return mirrored(this.#presence, user, this.stores.presence.of(user));
  }

  refresh(...users: string[]): void {
    for (const user of users) this.stores.profiles.refresh(user);
  }
}
