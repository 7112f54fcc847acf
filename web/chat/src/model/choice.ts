// The state of a people picker: what is typed, who matches it, and who is chosen.

import { batch, signal } from "@preact/signals";
import { ContactState } from "@stentor/client";
import { sentence } from "../text/words.js";
import { t } from "../texts/index.js";
import type { Chat } from "./chat.js";
import { skeleton } from "./namesakes.js";

/** A search costs 10 calls of the user's rate. */
export const PAUSE_MS = 200;
/** Contacts and partners that are compared in the page, also without a directory. */
const ACQUAINTANCES = 100;
const ID_BYTES = 128;
/** Characters that fit into the 256 bytes of a query. */
export const QUERY_CHARACTERS = 64;

/** For searching without regard to case and accents. */
export const folded = (text: string): string => text.normalize("NFKD").replace(/\p{M}/gu, "").toLowerCase().trim();
const cleaned = (text: string): string => text.trim().normalize().replace(/^@/, "");
const isId = (text: string): boolean =>
  !!text && !/[/\p{C}]/u.test(text) && new TextEncoder().encode(text).length <= ID_BYTES;

export interface Matches {
  query: string;
  users: string[];
  /** The cursor of the directory's next page. */
  next: string;
  /** What the app's policy or a failure has left of the directory. */
  directory: "whole" | "ids" | "off" | "failed";
  problem?: string;
}

export class Choice {
  readonly text = signal("");
  readonly chosen = signal<string[]>([]);
  readonly matches = signal<Matches | undefined>(undefined);
  /** Ids that the user has chosen although the directory does not have them. */
  readonly unknown = new Set<string>();

  /** `isExcluded` names users who are not offered, such as present participants. */
  constructor(
    readonly chat: Chat,
    private readonly isExcluded: (user: string) => boolean = () => false,
  ) {}

  get query(): string {
    return cleaned(this.text.value);
  }

  get isCurrent(): boolean {
    return this.matches.value?.query === this.query;
  }

  /** Reactive: contacts and partners first, then the directory's results. A user with exactly this id leads. */
  get options(): string[] {
    const { query, users } = this.matches.value ?? { query: "", users: [] };
    const found = new Set(users);
    const known = this.#acquaintances().filter((user) => found.has(user) || this.#isMatch(user, query));
    const contacts = users.filter((user) => this.chat.social.stateOf(user) === ContactState.CONTACT);
    const all = new Set([...(found.has(query) ? [query] : []), ...contacts, ...known, ...users]);
    return [...all].filter((user) => this.#isOffered(user) && !this.chosen.value.includes(user));
  }

  /** The typed text, if it could be the id of somebody who has not signed in yet. */
  get unknownId(): string {
    const [matches, { query }] = [this.matches.value, this];
    const isEmpty = matches?.directory === "off" ? !this.options.includes(query) : !matches?.users.length;
    const isPossible = this.isCurrent && matches?.directory !== "failed" && isEmpty && isId(query);
    return isPossible && this.#isOffered(query) && !this.chosen.value.includes(query) ? query : "";
  }

  choose(user: string): void {
    batch(() => {
      this.chosen.value = [...new Set([...this.chosen.value, user])];
      this.text.value = "";
    });
  }

  drop(user: string): void {
    this.chosen.value = this.chosen.value.filter((other) => other !== user);
  }

  /** Searches for the typed text, or with `more` reads the next page. */
  async search(more = false): Promise<void> {
    const [{ query }, before] = [this, more ? this.matches.value : undefined];
    const matches = await this.#find(query, before?.next);
    if (query === this.query) this.matches.value = { ...matches, users: [...(before?.users ?? []), ...matches.users] };
  }

  /** For Enter before the results are shown. Nobody is chosen unseen for an empty field, or among equal names. */
  async firstMatch(): Promise<string | undefined> {
    if (!this.query) return undefined;
    await this.search();
    const [first, ...others] = this.isCurrent && this.query ? this.options : [];
    if (!first || first === this.query) return first;
    const { name } = this.chat.people;
    return others.some((other) => skeleton(name(other)) === skeleton(name(first))) ? undefined : first;
  }

  /** The chosen users, and those whom the typed text names exactly, as in "bob, Carol Day". Throws if it names nobody. */
  async resolve(): Promise<string[]> {
    const parts = this.text.value
      .split(/[,;，、،]/)
      .map(cleaned)
      .filter(Boolean);
    // A name can have a comma.
    const whole = parts.length > 1 ? await this.#named(this.query) : undefined;
    if (whole) this.choose(whole);
    for (const [at, part] of (whole ? [] : parts).entries()) {
      const user = await this.#named(part);
      if (!user) throw new Error(t.people.chooseFromList(part));
      this.choose(user);
      this.text.value = parts.slice(at + 1).join(", ");
    }
    return this.chosen.value;
  }

  async #named(text: string): Promise<string | undefined> {
    const { users, problem } = await this.#find(text);
    if (problem) throw new Error(problem);
    const all = [...new Set([...users, ...this.#acquaintances()])].filter((user) => this.#isOffered(user));
    const { name } = this.chat.people;
    const alike = all.filter((user) => user === text || skeleton(name(user)) === skeleton(text));
    return alike.length === 1 ? alike.find((user) => user === text || folded(name(user)) === folded(text)) : undefined;
  }

  async #find(query: string, after = ""): Promise<Matches> {
    const { client, people } = this.chat;
    try {
      const asked = isId(query) ? query : [...query].slice(0, QUERY_CHARACTERS).join("");
      const { users, next, exactIdOnly, partial } = await client.searchUsers({
        query: asked,
        after,
        allowPartial: true,
      });
      for (const found of users) people.suggest(found);
      const page = { query, users: users.map(({ user }) => user), next };
      if (partial) return { ...page, directory: "failed", problem: t.people.partial };
      return { ...page, directory: exactIdOnly ? "ids" : "whole" };
    } catch (error) {
      const none = { query, users: [], next: "" };
      const isOff = Object(error).reason === "DIRECTORY_OFF";
      return isOff ? { ...none, directory: "off" } : { ...none, directory: "failed", problem: sentence(error) };
    }
  }

  #isOffered(user: string): boolean {
    return user !== this.chat.user && !this.isExcluded(user);
  }

  #isMatch(user: string, query: string): boolean {
    const name = ` ${folded(this.chat.people.name(user))}`;
    const hasWord = (word: string): boolean => name.includes(/^[\u2e80-\uffff]/.test(word) ? word : ` ${word}`);
    return user === query || folded(query).split(/\s+/).every(hasWord);
  }

  /** With a whole directory they only change the order: it knows who is suspended or erased. */
  #acquaintances(): string[] {
    const { social, rooms } = this.chat;
    const partners = rooms.value.flatMap((room) => room.partner ?? []);
    const all = [...new Set([...social.usersIn(ContactState.CONTACT), ...partners])].slice(0, ACQUAINTANCES);
    const matches = this.matches.value;
    const isComplete = matches?.directory === "whole" && !matches.next;
    return isComplete ? all.filter((user) => matches.users.includes(user)) : all;
  }
}
