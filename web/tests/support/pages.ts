// What all tests of pages check.

import { join } from "node:path";
import { type BrowserContext, expect, type Page } from "@playwright/test";
import axe from "axe-core";

export const WIDE = { width: 1280, height: 800 };
export const PHONE = { width: 390, height: 780 };

/**
 * Collects uncaught errors and violations of the content security policy. With `STENTOR_PAGES`, scripts and styles come from
 * that folder: work on a page then needs no new binary.
 */
export async function watch(context: BrowserContext): Promise<string[]> {
  const faults: string[] = [];
  context.on("weberror", (error) => faults.push(error.error().stack ?? String(error.error())));
  context.on("console", (message) => {
    if (/Content Security Policy|Trusted(HTML|Script)/i.test(message.text())) faults.push(message.text());
  });
  const pages = process.env.STENTOR_PAGES;
  if (pages) {
    await context.route(
      /\/(chat|console|livekit|qr|runtime|frame-worker|mls-worker|stentor[\w-]*)\.(js|css)$/,
      (route) => route.fulfill({ path: join(pages, new URL(route.request().url()).pathname.replace(/^\/team/, "")) }),
    );
    const module = join(import.meta.dirname, "../../../clients/web/wasm/stentor-mls.wasm");
    await context.route(/\/(chat|stentor-mls)\.wasm$/, (route) => route.fulfill({ path: module }));
  }
  return faults;
}

/** Fails on what axe-core calls serious or critical, in the light and in the dark scheme. */
export async function expectAccessible(page: Page): Promise<void> {
  if (!(await page.evaluate("'axe' in globalThis"))) await page.evaluate(axe.source);
  // All rules run. Describing and transferring the elements that pass would take longer than the rules.
  const run = "axe.run({ preload: false, resultTypes: ['violations'] }).then((results) => results.violations)";
  for (const colorScheme of ["dark", "light"] as const) {
    await page.emulateMedia({ colorScheme });
    const violations = await page.evaluate<axe.Result[]>(run);
    const serious = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
    const found = serious.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html} ${node.failureSummary}`));
    expect(found, colorScheme).toEqual([]);
  }
}

/** With `STENTOR_SCREENSHOTS`, writes a picture for the docs into that folder. */
export async function screenshot(page: Page, name: string): Promise<void> {
  const folder = process.env.STENTOR_SCREENSHOTS;
  if (folder) await page.screenshot({ path: join(folder, `${name}.png`) });
}
