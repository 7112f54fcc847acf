// Builds two modules from Emojibase: `virtual:emoji` for the picker, and the smaller `virtual:shortcodes` for the composer.

import { createRequire } from "node:module";
import type { Plugin } from "vite";

export interface Emoji {
  emoji: string;
  /** Emojibase's number of the category. */
  group: number;
  /** By language. */
  names: Record<string, string>;
  /** Of all languages, in lower case, separated by spaces. */
  keywords: string;
  /** From light to dark. */
  tones?: string[];
}

interface Entry {
  emoji: string;
  hexcode: string;
  label: string;
  version: number;
  group?: number;
  order?: number;
  tags?: string[];
  tone?: number | number[];
  skins?: Entry[];
}

const LANGUAGES = ["en", "zh"];
/** Many systems in use lack the glyphs of later versions. */
const LATEST_VERSION = 15;
/** Skin tones and hair, which are no emoji alone. */
const COMPONENTS = 2;

/** As keyboards write it. Reactions are compared byte by byte, and Emojibase adds a variation selector to some. */
const qualified = (emoji: string): string => emoji.replace(/(\p{Emoji_Presentation})\ufe0f/gu, "$1");

const require = createRequire(import.meta.url);
const load = (language: string): Entry[] => require(`emojibase-data/${language}/data.json`);

function offered(): Entry[] {
  return load("en")
    .filter(({ group = COMPONENTS, version }) => group !== COMPONENTS && version <= LATEST_VERSION)
    .sort((a, b) => (a.order ?? 0) - (b.order ?? 0));
}

/** GitHub's names, each followed by its emoji and all separated by spaces. */
function allShortcodes(): string {
  const names: Record<string, string | string[]> = require("emojibase-data/en/shortcodes/github.json");
  return offered()
    .flatMap(({ emoji, hexcode }) => [names[hexcode] ?? []].flat().map((name) => `${name} ${qualified(emoji)}`))
    .join(" ");
}

function allEmoji(): Emoji[] {
  const translations = LANGUAGES.map((language) => new Map(load(language).map((entry) => [entry.hexcode, entry])));
  return offered().map(({ emoji, hexcode, group = 0, skins }) => {
    const entries = translations.map((translation) => translation.get(hexcode));
    const tones = skins?.filter(({ tone, version }) => typeof tone === "number" && version <= LATEST_VERSION);
    return {
      emoji: qualified(emoji),
      group,
      names: Object.fromEntries(LANGUAGES.map((language, at) => [language, entries[at]?.label ?? ""])),
      keywords: entries
        .flatMap((entry) => entry?.tags ?? [])
        .join(" ")
        .toLowerCase(),
      tones: tones?.length ? tones.map((skin) => qualified(skin.emoji)) : undefined,
    };
  });
}

const MODULES = new Map<string, () => unknown>([
  ["\0virtual/emoji", allEmoji],
  ["\0virtual/shortcodes", allShortcodes],
]);

export const emojiData: Plugin = {
  name: "emoji-data",
  resolveId: (id) => [`\0${id.replace(":", "/")}`].find((resolved) => MODULES.has(resolved)),
  load: (id) => (MODULES.has(id) ? `export default ${JSON.stringify(MODULES.get(id)?.())}` : undefined),
};
