// Playwright only runs these tests. It cannot drive Debian's Firefox and WebKit, so webdriver.ts does.

import { defineConfig } from "@playwright/test";
import type { Options } from "./fixtures.js";

export default defineConfig<Options>({
  // Not `*.spec.ts`, which the Chromium suite would take.
  testMatch: "flows.ts",
  workers: 1,
  timeout: 600_000,
  expect: { timeout: 60_000 },
  forbidOnly: true,
  reporter: [["list", { printSteps: true }]],
  outputDir: process.env.STENTOR_RESULTS ?? "../../../test-results/cross-browser",
  projects: [
    { name: "firefox", use: { engine: "firefox" } },
    // Debian's WebKitGTK has no WebRTC.
    { name: "webkit", use: { engine: "webkit" }, grepInvert: /@webrtc/ },
  ],
});
