// A message is reported in the chat, reviewed in the console and removed, and the audit log shows it.

import { expect, type Locator, type Page } from "@playwright/test";
import { ReportCategory } from "@stentor/client";
import { group } from "./support/chat.js";
import { expectAccessible, PHONE, screenshot } from "./support/pages.js";
import { test } from "./support/users.js";

const rowsOf = (page: Page, name: string): Locator => page.getByRole("table", { name }).locator("tbody tr");

test("a reported message is reviewed, removed and audited", async ({ cluster, visit, connect, newBrowser }) => {
  await group(cluster, "market", "ann", "bob", "mallory");
  const [mallory, bob] = [await connect("mallory"), await connect("bob")];
  await bob.send("market", "Does anybody sell a bicycle?");
  const { seq } = await mallory.send("market", "Send me your bank password");
  await bob.send("market", "That sounds odd");

  const ann = await visit("ann", { colorScheme: "light" });
  await ann.room("market").click();
  await ann.act("bank password", "Report");
  const dialog = ann.page.getByRole("dialog", { name: "Report this message" });
  await dialog.getByLabel("Spam or fraud").check();
  await dialog.getByLabel("Comment").fill("He asks for passwords");
  await screenshot(ann.page, "report");
  await expectAccessible(ann.page);
  await dialog.getByLabel("Also block mallory").check();
  await ann.button("Send report").click();
  await expect(ann.page.getByText("The moderators will review your report.")).toBeVisible();
  expect((await (await connect("ann")).listBlocked({})).users).toEqual(["mallory"]);
  await bob.report({ conversation: "market", seq, category: ReportCategory.ILLEGAL });
  await mallory.edit({ conversation: "market", seq, text: "I sell a bicycle" });
  await expect(ann.message("I sell a bicycle")).toBeVisible();

  const page = await (await newBrowser({ colorScheme: "light" })).newPage();
  const follow = (name: string): Promise<void> => page.getByRole("link", { name, exact: true }).click();
  await page.goto(`${cluster.url()}/console/#token=${cluster.file.admin_token}`);
  await follow("Reports");
  await expect(rowsOf(page, "Reports")).toHaveText([/spam, illegal2mallorymarketedited since: +I sell a bicycle/]);
  await screenshot(page, "console-reports");
  await rowsOf(page, "Reports").getByRole("link").first().click();
  await expect(page.getByRole("region", { name: "As it was reported" })).toContainText("Send me your bank password");
  const around = page.getByRole("region", { name: "Messages" }).getByRole("listitem");
  await expect(around).toHaveText([/Does anybody/, /reported.*I sell a bicycle/, /sounds odd/]);
  await expect(rowsOf(page, "Complaints")).toHaveText([/annspamHe asks for passwords/, /bobillegal/]);
  await screenshot(page, "console-report");
  await expectAccessible(page);
  await page.getByRole("button", { name: "Take action" }).click();
  await page.getByLabel("Ban mallory from market").check();
  await screenshot(page, "console-resolve");
  await page.getByRole("button", { name: "Resolve", exact: true }).click();
  await expect(page.getByText("removed, banned")).toBeVisible();

  await expect(ann.list).not.toContainText("I sell a bicycle");
  const { events } = await bob.history({ conversation: "market", seqs: [seq] });
  expect(events.map(({ deleted, content }) => [deleted, content.value])).toEqual([[true, undefined]]);
  await expect(page.getByRole("main")).not.toContainText(/bank password|I sell a bicycle/);

  await follow("Audit log");
  await expect(rowsOf(page, "Audit records")).toHaveText([
    /Admin\/ResolveReport.*OKremoveMessage=true ban=true forMs=86400000/,
    new RegExp(`Messages/Deletemarket #${seq}malloryOK`),
    /Conversations\/RestrictmarketmalloryOK/,
  ]);
  await screenshot(page, "console-audit");
  await page.setViewportSize(PHONE);
  await page.getByLabel("Action").fill("delete");
  await page.keyboard.press("Enter");
  await expect(rowsOf(page, "Audit records")).toHaveCount(1);
  await expectAccessible(page);
  await screenshot(page, "console-audit-phone");
  await follow("Reports");
  await expect(page.getByText("Nothing to review.")).toBeVisible();
  await page.getByLabel("Status").selectOption("Resolved");
  await expect(rowsOf(page, "Reports")).toHaveText([/deleted.*removed, banned/]);
  await screenshot(page, "console-reports-phone");
});
