// The browser of the tests: the one on PATH.

import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import type { LaunchOptions } from "@playwright/test";

function onPath(program: string): string | undefined {
  const folders = (process.env.PATH ?? "").split(delimiter);
  return folders.map((folder) => join(folder, program)).find((path) => existsSync(path));
}

function chromium(): string {
  const found = onPath("chromium");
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

/** Chromium without its user interface, where it is installed. */
export const HEADLESS_SHELL: LaunchOptions = {
  ...LAUNCH,
  executablePath: onPath("chromium-headless-shell") ?? chromium(),
};
