import { defineConfig } from "@playwright/test";
import { LAUNCH } from "./support/chromium.js";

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
  use: {
    launchOptions: LAUNCH,
    actionTimeout: 30_000,
    locale: "en-GB",
    timezoneId: "UTC",
    screenshot: "only-on-failure",
  },
});
