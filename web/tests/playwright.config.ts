import { defineConfig } from "@playwright/test";
import { HEADLESS_SHELL, LAUNCH } from "./support/chromium.js";

// Notifications, media permissions and profiles need the full browser. So do the documented figures.
const FULL_BROWSER = process.env.STENTOR_FIGURES
  ? /./
  : /@full-browser|\b(calls|guide|media|mini-apps|offline|push|ring|rtc[\w-]*|team)\.spec/;

export default defineConfig({
  testMatch: "*.spec.ts",
  // Most tests wait for processes. Measurements need the machine for themselves.
  workers: process.env.STENTOR_FIGURES ? 1 : 3,
  // Each wait has its own timeout. On a busy machine, the longest tests need about 3 minutes in all.
  timeout: 360_000,
  expect: { timeout: 30_000 },
  forbidOnly: true,
  reporter: "list",
  outputDir: process.env.STENTOR_RESULTS ?? "../../test-results",
  projects: [
    { name: "full", grep: FULL_BROWSER, use: { launchOptions: LAUNCH } },
    { name: "shell", grepInvert: FULL_BROWSER, use: { launchOptions: HEADLESS_SHELL } },
  ],
  use: {
    actionTimeout: 30_000,
    locale: "en-GB",
    timezoneId: "UTC",
    screenshot: "only-on-failure",
  },
});
