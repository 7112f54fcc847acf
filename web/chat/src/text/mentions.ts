// Mentions: what stands for a user behind `@`, where a text has one, and who is suggested at the caret.

import { EntityKind } from "@stentor/client";
import type { Entity } from "./markup.js";

/** The user for whom each text behind `@` stands. A draft is plain text, so a handle alone must name one user. */
export type Handles = ReadonlyMap<string, string>;

export interface Person {
  user: string;
  name: string;
  /** The name; with a part of the id where the name alone could mean somebody else. */
  handle: string;
}

export const EVERYBODY = "all";
const HINT_LENGTH = 8;
const MAX_QUERY = 64;
/** Chinese and Japanese need no space around a mention. */
const SPACELESS = /[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}]/u;
const CONTINUES = /^(?:[\p{L}\p{M}\p{N}_-]|[./@][\p{L}\p{N}])/u;
const AT = /(?<![\w/@.+-])@/g;

/** For comparing and searching: without case, accents and invisible characters. */
export function fold(text: string): string {
  return text
    .normalize("NFKD")
    .replace(/[\p{M}\p{Cf}]/gu, "")
    .toLowerCase();
}

export function withHandles(users: readonly string[], nameOf: (user: string) => string): Person[] {
  const people = users.map((user) => ({ user, name: nameOf(user).replace(/\s+/g, " ").trim() || user }));
  const short = ({ user, name }: { user: string; name: string }): string => `${name} (${user.slice(0, HINT_LENGTH)})`;
  const owners = new Map<string, Set<string>>([[EVERYBODY, new Set([""])]]);
  for (const person of people) {
    for (const key of [person.user, person.name, short(person)].map(fold))
      owners.set(key, (owners.get(key) ?? new Set<string>()).add(person.user));
  }
  const isUnique = (handle: string): boolean => owners.get(fold(handle))?.size === 1;
  return people.map((person) => {
    const handle = person.name === person.user ? undefined : [person.name, short(person)].find(isUnique);
    return { ...person, handle: handle ?? person.user };
  });
}

/** An id always works too. */
export function handlesOf(people: readonly Person[]): Handles {
  return new Map(people.flatMap(({ user, handle }) => [handle, user].map((key) => [key, user] as const)));
}

/** In string offsets. The longest handle wins. */
export function findMentions(text: string, handles: Handles): Entity[] {
  const mentions: Entity[] = [];
  const all = text.includes("@") ? [...handles.keys(), EVERYBODY].sort((a, b) => b.length - a.length) : [];
  let end = 0;
  for (const { index: start } of text.matchAll(AT)) {
    const fits = (handle: string): boolean => {
      if (!text.startsWith(handle, start + 1)) return false;
      const next = text.slice(start + 1 + handle.length, start + 4 + handle.length);
      return SPACELESS.test(next.charAt(0)) || !CONTINUES.test(next);
    };
    const handle = start < end ? undefined : all.find(fits);
    if (handle === undefined) continue;
    const value = handles.get(handle) ?? "";
    mentions.push({
      kind: value ? EntityKind.MENTION : EntityKind.MENTION_ALL,
      start,
      length: handle.length + 1,
      value,
    });
    end = start + handle.length + 1;
  }
  return mentions;
}

/** The mention that is being typed before the caret. It can have spaces, as names do, but does not end in one. */
export function mentionAt(text: string, caret: number): { start: number; query: string } | undefined {
  const before = text.slice(Math.max(0, caret - MAX_QUERY), caret);
  const query = /(?<![\w/@.+-])[@＠]((?:[^\s@＠](?:[^\n@＠]*[^\s@＠])?)?)$/.exec(before)?.[1];
  return query === undefined ? undefined : { start: caret - query.length - 1, query };
}

/** Those whose name or id begins with the query, then those with a later word that does. */
export function suggest(people: readonly Person[], query: string): Person[] {
  const wanted = fold(query);
  const isFirst = ({ user, name }: Person): boolean => fold(name).startsWith(wanted) || fold(user).startsWith(wanted);
  const isLater = ({ name }: Person): boolean =>
    SPACELESS.test(wanted)
      ? fold(name).includes(wanted)
      : fold(name)
          .replace(/[-_.(]/g, " ")
          .includes(` ${wanted}`);
  return [...people.filter(isFirst), ...people.filter((person) => !isFirst(person) && isLater(person))];
}
