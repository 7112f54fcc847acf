// Message search in the chat: in all conversations and in one, with filters, the keyboard and an input method.

import { expect, type Locator, type Page } from "@playwright/test";
import { group, numbered } from "./support/chat.js";
import { expectAccessible, PHONE, screenshot } from "./support/pages.js";
import { test } from "./support/users.js";

const hitsOf = (page: Page): Locator => page.getByRole("list", { name: "Search results" }).getByRole("button");

test("a result opens its place in history", async ({ cluster, visit, connect }) => {
  await group(cluster, "billing", "ann", "bob");
  await group(cluster, "lunch", "bob", "ann");
  await cluster.send("ann", "billing", ["The Café invoice is paid", "可以用微信支付吗", ...numbered("ticket", 120)]);
  await cluster.send("bob", "lunch", ["Lunch at the cafe?"]);
  const [bob, ann] = [await connect("bob"), await visit("ann", { colorScheme: "light" })];
  const [{ page }, hits] = [ann, hitsOf(ann.page)];
  const count = async (query: string): Promise<number> => (await bob.search({ query })).hits.length;
  await expect.poll(async () => (await count("cafe")) + (await count("120"))).toBe(3);

  await page.getByLabel("Find a conversation").fill("caf");
  await ann.button("Search messages for “caf”").click();
  await expect(hits.locator("mark")).toHaveCount(2);
  await ann.button("Newest").click();
  await expect(hits.locator("strong")).toHaveText(["lunch", "billing"]);
  const field = page.getByRole("searchbox", { name: "Search messages" });
  await field.press("ArrowDown");
  await page.keyboard.press("ArrowDown");
  await page.keyboard.press("Enter");
  await expect(ann.message("invoice")).toHaveClass(/linked/);
  await expect(ann.message("invoice")).toBeInViewport();
  await screenshot(page, "search");
  await expectAccessible(page);

  await ann.button("Sender").click();
  await ann.button("My own messages").click();
  await expect(hits.locator("strong")).toHaveText(["billing"]);
  await ann.button("From ann").click();
  await ann.button("Date").click();
  await page.getByLabel("Last day").fill("2001-01-01");
  await ann.button("Apply").click();
  await expect(page.getByText("No messages found.")).toBeVisible();
  await page.getByRole("button", { name: /^Until/ }).click();
  await expect(hits).toHaveCount(2);
  const [found] = (await bob.search({ query: "lunch" })).hits;
  await bob.delete({ conversation: "lunch", seq: found?.event?.seq });
  await expect(hits.locator("strong")).toHaveText(["billing"]);

  // What an input method is composing is not searched, and its Escape does not close the search.
  await field.selectText();
  const input = await page.context().newCDPSession(page);
  await input.send("Input.imeSetComposition", { text: "zhifu", selectionStart: 5, selectionEnd: 5 });
  await field.dispatchEvent("keydown", { key: "Escape", isComposing: true });
  await expect(page.getByRole("list", { name: "Search results" })).toHaveAttribute("aria-busy", "false");
  await input.send("Input.insertText", { text: "支付" });
  await expect(hits.locator("mark")).toHaveText(["支付"]);
  await field.press("Escape");
  await expect(page.getByLabel("Find a conversation")).toBeFocused();

  await page.setViewportSize(PHONE);
  await page.emulateMedia({ colorScheme: "dark" });
  await ann.button("Search this conversation").click();
  // The response arrives before the next frame, and still only the first page loads.
  const now = Date.now();
  await page.clock.setFixedTime(now);
  await page.clock.pauseAt(now);
  await page.keyboard.type("ticket\n");
  await expect(hits.first()).toBeAttached();
  await page.clock.resume();
  await expect(page.getByRole("list", { name: "Search results" })).toHaveAttribute("aria-busy", "false");
  expect(await hits.count()).toBe(30);
  await screenshot(page, "search-phone");
  const scrolled = (): Promise<number> =>
    page
      .locator(".hits")
      .evaluate((list) => list.scrollTo(0, list.scrollHeight))
      .then(() => hits.count());
  await expect.poll(scrolled, { intervals: [50] }).toBe(120);
  await hits.filter({ hasText: /ticket 77$/ }).click();
  await expect(ann.message("ticket 77")).toBeInViewport();
});
