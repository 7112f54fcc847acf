// The browser of the tests: the one on PATH.

import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import type { LaunchOptions } from "@playwright/test";

function chromium(): string {
  const folders = (process.env.PATH ?? "").split(delimiter);
  const found = folders.map((folder) => join(folder, "chromium")).find((path) => existsSync(path));
  if (!found) throw new Error("chromium is not on PATH; on Debian: apt-get install chromium");
  return found;
}

export const LAUNCH: LaunchOptions = {
  executablePath: chromium(),
  args: ["--disable-gpu", "--no-proxy-server", "--use-fake-device-for-media-stream"],
};
