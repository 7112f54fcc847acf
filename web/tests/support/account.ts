// Signing out, and what a browser keeps.

import type { Page } from "@playwright/test";

export async function signOut(page: Page): Promise<void> {
  await page.getByRole("button", { name: "Settings" }).click();
  await page.getByRole("button", { name: /^Sign out/ }).click();
}

/** Everything that the page's origin stores, and the tab's title and history state. */
export function kept(page: Page): Promise<string> {
  return page.evaluate(async () => {
    const notifications = await (await navigator.serviceWorker.getRegistration())?.getNotifications();
    const stores = [localStorage, sessionStorage, await indexedDB.databases(), await caches.keys()];
    return JSON.stringify([stores, notifications?.map(({ tag }) => tag), document.title, history.state]);
  });
}
