// How users are named and pictured. All functions are reactive.

import type { FoundUser, Profile } from "@stentor/client";
import { t } from "../texts/index.js";
import { Namesakes, visibleName } from "./namesakes.js";

export abstract class Names {
  readonly #namesakes = new Namesakes();
  /** Users whose names were asked for, with what the directory said of them before their profiles were loaded. */
  readonly #shown = new Map<string, FoundUser | undefined>();

  /** Loads the profile when it is first asked for, and keeps it current. */
  abstract profile(user: string): Profile | undefined;

  /** The name of the profile, or the id. */
  readonly name = (user: string): string => {
    if (!user) return t.people.deletedUser;
    const name = visibleName(this.#profile(user)?.name) || user;
    this.#namesakes.note(user, name);
    return name;
  };

  /** A short form of the id if another user has a name that looks the same; otherwise empty. */
  readonly hint = (user: string): string => (this.name(user) === user ? "" : this.#namesakes.hint(user));

  /** The server sets this field on the profiles of bots, and removes it from all others. */
  isBot(user: string): boolean {
    return !!user && this.profile(user)?.fields["stentor.bot"] === "true";
  }

  /** The name with its hint. Use it wherever people are listed or named as senders. */
  readonly label = (user: string): string => {
    const [name, hint] = [this.name(user), this.hint(user)];
    return hint ? t.people.labelled(name, hint) : name;
  };

  /** The `picture` of the user who has this id and is shown under this name or label. It loads nothing. */
  picture(id: string, name: string): string {
    const isUser = this.#shown.has(id) && [this.name(id), this.label(id)].includes(name);
    return (isUser && this.#profile(id)?.picture) || "";
  }

  /** Takes a result of the directory, so that a list does not show ids while its profiles load. */
  suggest(found: FoundUser): void {
    if (!this.#shown.has(found.user)) this.#shown.set(found.user, found);
  }

  #profile(user: string): Profile | FoundUser | undefined {
    const [profile, found] = [this.profile(user), this.#shown.get(user)];
    this.#shown.set(user, profile ? undefined : found);
    return profile ?? found;
  }
}
