// The programs of the manual.

import { readFileSync } from "node:fs";
import { join } from "node:path";

export const ROOT: string = join(import.meta.dirname, "../../..");

/** The first code of this language below a heading of a page. */
export function documented(heading: string, language: string, page = "sdks/typescript"): string {
  const section = readFileSync(join(ROOT, `docs/${page}.md`), "utf8").split(`# ${heading}\n`)[1];
  return section?.split(`\`\`\`${language}\n`)[1]?.split("```")[0] ?? "";
}
