// The programs of released manuals, which must keep running unchanged.

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { ROOT } from "./docs.js";

export const RELEASED: string = join(ROOT, "cli/stentor/tests/released");

/** A program as one version of the manual prints it. */
export interface Edition<File extends string> {
  /** Empty for today's manual, and otherwise `_COMMIT`. It keeps the ids and test names of editions apart. */
  suffix: string;
  files: Record<File, string>;
}

/** Today's program, and each released one that differs from those before it. `folder` is below `programs/`. */
export function editions<File extends string>(today: Record<File, string>, folder = ""): Edition<File>[] {
  const found = [{ suffix: "", files: today }];
  for (const commit of readdirSync(RELEASED).filter((name) => existsSync(join(RELEASED, name, "programs")))) {
    const programs = join(RELEASED, commit, "programs", folder);
    // A folder is one program, whose files may have had other names.
    const names = folder ? readdirSync(programs, { recursive: true, encoding: "utf8" }) : Object.keys(today);
    const read = (name: string) => [name, readFileSync(join(programs, name), "utf8")];
    const files = Object.fromEntries(names.filter((name) => name.includes(".")).map(read));
    if (!found.some((other) => isDeepStrictEqual(other.files, files))) found.push({ suffix: `_${commit}`, files });
  }
  return found;
}
