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

// Chromium reads only the last `--disable-features`, so this list repeats the one that Playwright passes.
const PLAYWRIGHT_DISABLED = [
  "AimEnabled",
  "AvoidCorsURLLoaderRestartOnRedirect",
  "AvoidUnnecessaryBeforeUnloadCheckSync",
  "DestroyProfileOnBrowserClose",
  "HttpsFirstBalancedModeAutoEnable",
  "HttpsUpgrades",
  "LensOverlay",
  "MediaRouter",
  "NetworkTimeServiceQuerying",
  "OptimizationHints",
  "PaintHolding",
  "PreconnectToSearch",
  "SuppressFullscreenFromUnfocusedView",
  "TcpPortRandomizationWin",
  "ThirdPartyStoragePartitioning",
];

// Each window preloads the popups of its address bar and a spare renderer, which triples the CPU time of a new context.
const PRELOADS = ["WebUIOmniboxPopup", "WebUIOmniboxAimPopup", "SpareRendererForSitePerProcess"];

export const LAUNCH: LaunchOptions = {
  executablePath: chromium(),
  args: [
    "--disable-gpu",
    "--no-proxy-server",
    "--use-fake-device-for-media-stream",
    `--disable-features=${[...PLAYWRIGHT_DISABLED, ...PRELOADS].join(",")}`,
  ],
};
