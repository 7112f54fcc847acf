// Users' profiles, loaded in batches and kept current while they have subscribers.

import { equals } from "@bufbuild/protobuf";
import type { Client } from "../client.js";
import { Emitter } from "../emitter.js";
import { type Profile, ProfileSchema, type UserProfile } from "../gen/stentor/v1/client_pb.js";
import { Cell, Lazy, type ReadableStore } from "./store.js";

const PER_CALL = 100;
const RETRY_MS = 5_000;

export class ProfileStore extends Emitter<{ change: [user: string] }> {
  readonly #cells = new Lazy(
    (user) => new Cell<Profile | undefined>(undefined, () => this.#watched.has(user) || this.refresh(user)),
  );
  /** Users whose profile is loaded or on its way. */
  readonly #known = new Set<string>();
  /** Users whom this connection watches. */
  readonly #watched = new Set<string>();
  readonly #wanted = new Set<string>();
  /** Users of unavailable shards, who wait for the next load. */
  readonly #deferred: string[] = [];
  #isLoading = false;
  #retry: ReturnType<typeof setTimeout> | undefined;

  constructor(private readonly client: Client) {
    super();
    let wasOnline = client.status.state === "online";
    client.on("profiles", (users) => {
      for (const user of users) if (this.#known.has(user)) this.refresh(user);
    });
    client.on("status", (status) => {
      // When another tab takes the device over, the status can go from online to online.
      const isNew = status.state === "online" && (!wasOnline || !(status.upToDate || status.delayed));
      wasOnline = status.state === "online";
      if (status.state === "closed") clearTimeout(this.#retry);
      if (!isNew) return;
      this.#watched.clear();
      for (const [user, cell] of this.#cells) if (cell.isActive) this.#wanted.add(user);
      void this.#load();
    });
  }

  /** A user's profile; undefined until it is loaded, and for a user without one. */
  of(user: string): ReadableStore<Profile | undefined> {
    return this.#cells.of(user);
  }

  /** Loads a profile once, without watching it. */
  load(user: string): void {
    if (!this.#known.has(user)) this.refresh(user);
  }

  /** Loads a profile again. */
  refresh(user: string): void {
    this.#known.add(user);
    this.#wanted.add(user);
    void this.#load();
  }

  #set({ user, profile }: UserProfile): void {
    const cell = this.#cells.of(user);
    const before = cell.getSnapshot();
    if (before && profile ? equals(ProfileSchema, before, profile) : before === profile) return;
    cell.set(profile);
    this.emit("change", user);
  }

  async #load(): Promise<void> {
    if (this.#isLoading) return;
    this.#isLoading = true;
    clearTimeout(this.#retry);
    // Collects the users of one render.
    await undefined;
    // An erased sender has an empty id.
    this.#wanted.delete("");
    for (let isWell = true; isWell && this.#wanted.size;) {
      // A connection watches a limited number of users, so only those with subscribers take a place.
      const shown = [...this.#wanted].filter((user) => this.#cells.get(user)?.isActive);
      const users = (shown.length ? shown : [...this.#wanted]).slice(0, PER_CALL);
      for (const user of users) this.#wanted.delete(user);
      isWell = await this.#fetch(users, shown.length > 0);
    }
    this.#isLoading = false;
    for (const user of this.#deferred.splice(0)) this.#wanted.add(user);
    if (this.#wanted.size && this.client.status.state === "online")
      this.#retry = setTimeout(() => this.#load(), RETRY_MS);
  }

  async #fetch(users: string[], watch: boolean): Promise<boolean> {
    try {
      const { profiles, left, partial } = await (watch ? this.client.watchProfiles : this.client.getProfiles)({
        users,
        allowPartial: true,
      });
      for (const profile of profiles) this.#set(profile);
      for (const { user } of watch ? profiles : []) this.#watched.add(user);
      if (partial) this.#deferred.push(...left);
      else for (const user of left) this.#wanted.add(user);
      return partial || profiles.length > 0;
    } catch (error) {
      const { reason, retryable } = Object(error);
      if (retryable) for (const user of users) this.#wanted.add(user);
      // One invalid id must not keep the other names away.
      else if (reason === "BAD_ID" && users.length > 1)
        await Promise.all(users.map((user) => this.#fetch([user], watch)));
      return !retryable;
    }
  }
}
