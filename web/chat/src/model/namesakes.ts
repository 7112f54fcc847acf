// Finds users whose names look the same, and a short hint that tells them apart.

import { signal } from "@preact/signals";

/** An id up to this length is shown whole. Providers' ids are often UUIDs. */
const WHOLE_ID = 24;
const SHORT_ID = 6;
/** Cyrillic and Greek letters, and the Latin ones that they look like. */
const FOREIGN = "АВЕКМНОРСТХУЅІЈаеорсухѕіјԁһΑΒΕΖΗΙΚΜΝΟΡΤΥΧαονρι";
const LATIN = "ABEKMHOPCTXYSIJaeopcyxsijdhABEZHIKMNOPTYXaovpi";
const INVISIBLE = /[\s\p{Default_Ignorable_Code_Point}\u2800]/gu;
const DIRECTION = /[\u202a-\u202e\u2066-\u2069]/g;

/** A name as it is shown: without direction overrides, and empty if nothing of it is visible. */
export function visibleName(name: string | undefined): string {
  return name?.replace(INVISIBLE, "") ? name.replace(DIRECTION, "").trim() : "";
}

/** Equal for names that differ only in case, accents, spaces, invisible characters or look-alike letters. */
export function skeleton(name: string): string {
  const letters = [...name.normalize("NFKD").replace(INVISIBLE, "").replace(/\p{M}/gu, "")];
  const latin = letters.map((letter) => LATIN[FOREIGN.indexOf(letter)] ?? letter).join("");
  return latin.toLowerCase().replace(/[i1|]/g, "l").replaceAll("0", "o").replaceAll("rn", "m");
}

/** The id, or the shortest beginning or end of it that none of the others has. */
export function shortId(id: string, others: readonly string[]): string {
  const letters = [...id];
  if (letters.length <= WHOLE_ID) return id;
  for (let count = SHORT_ID; count < letters.length; count++) {
    const [start, end] = [letters.slice(0, count).join(""), letters.slice(-count).join("")];
    if (!others.some((other) => other.startsWith(start))) return `${start}…`;
    if (!others.some((other) => other.endsWith(end))) return `…${end}`;
  }
  return id;
}

/** Knows the users whose names the page has shown. */
export class Namesakes {
  readonly #names = new Map<string, { name: string; key: string }>();
  readonly #groups = new Map<string, Set<string>>();
  readonly #version = signal(0);

  /** Safe during a render: dependents update afterwards. */
  note(user: string, name: string): void {
    const before = this.#names.get(user);
    if (before?.name === name) return;
    const [key, left] = [skeleton(name), before && this.#groups.get(before.key)];
    left?.delete(user);
    const joined = (this.#groups.get(key) ?? new Set<string>()).add(user);
    this.#groups.set(key, joined);
    this.#names.set(user, { name, key });
    if (left?.size || joined.size > 1) queueMicrotask(() => this.#version.value++);
  }

  /** Reactive. Empty if the name is unambiguous. A name with an `@` could imitate a hint, so it always gets one. */
  hint(user: string): string {
    void this.#version.value;
    const { name = user, key = "" } = this.#names.get(user) ?? {};
    const others = [...(this.#groups.get(key) ?? [])].filter((other) => other !== user);
    return others.length || (name !== user && key.includes("@")) ? `@${shortId(user, others)}` : "";
  }
}
