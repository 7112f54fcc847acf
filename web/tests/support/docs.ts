// The programs of the manual.

import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";

export const ROOT: string = join(import.meta.dirname, "../../..");

/** The first code of this language below a heading of a page. */
export function documented(heading: string, language: string, page = "sdks/typescript"): string {
  const section = readFileSync(join(ROOT, `docs/${page}.md`), "utf8").split(`# ${heading}\n`)[1];
  return section?.split(`\`\`\`${language}\n`)[1]?.split("```")[0] ?? "";
}

/** Packs the SDK into a folder, and returns the archive. Its `prepack` would delete generated code that other tests import. */
export async function packSdk(folder: string): Promise<string> {
  const pack = 'scripts/web.sh sdk && npm pack --ignore-scripts --workspace=clients/web --pack-destination="$0"';
  const locked = ["clients/web/package.json", "bash", "-c", pack, folder];
  const { stdout } = await promisify(execFile)("flock", locked, { cwd: ROOT });
  return join(folder, stdout.trim().split("\n").at(-1) ?? "");
}
