// Selects the catalogue of texts: by the user's setting, otherwise by the browser's languages. A change needs a reload.

import { read } from "../../../shared/storage.js";
import { type Catalogue, en } from "./en/index.js";
import { zh } from "./zh/index.js";

/** The key of the setting in `localStorage`. */
export const LANGUAGE_SETTING = "stentor.language";

export const LANGUAGES: Record<string, { name: string; texts: Catalogue }> = {
  en: { name: "English", texts: en },
  zh: { name: "简体中文", texts: zh },
};

const primary = (tag: string): string => tag.toLowerCase().split("-")[0] ?? "";
const preferred = globalThis.navigator?.languages ?? [];

export const language: string =
  [read("localStorage", LANGUAGE_SETTING) ?? "", ...preferred.map(primary)].find((tag) =>
    Object.hasOwn(LANGUAGES, tag),
  ) ?? "en";

/** For dates and numbers: the browser's regional variant of the language, if it has one. */
export const locale: string = preferred.find((tag) => primary(tag) === language) ?? language;

export const t: Catalogue = LANGUAGES[language]?.texts ?? en;
