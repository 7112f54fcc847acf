// The console's page for bots, checked by what the tokens that it shows can do.

import { expect } from "@playwright/test";
import { test } from "./support/chat.js";
import { expectAccessible, PHONE, screenshot, WIDE, watch } from "./support/pages.js";

test.use({ size: { brokers: 1, gateways: 1, shards: 1 } });

test("the console creates, edits, disables and removes a bot", async ({ cluster, page, context }) => {
  const faults = await watch(context);
  const outcome = page.getByRole("status", { name: "Outcome" });
  const [card, dialog] = [page.getByRole("region", { name: "helper" }), page.getByRole("dialog")];
  const open = (name: string) => card.getByRole("button", { name: `${name} helper` }).click();
  const confirm = (name: string) => dialog.getByRole("button", { name, exact: true }).click();
  async function shownToken(): Promise<string> {
    await expect(outcome).toContainText("shown only now");
    return /\d+:[\w-]{35}/.exec(await outcome.innerText())?.[0] ?? "";
  }
  const post = (path: string, token: string) =>
    page.evaluate(
      async ([path, token]) => {
        const headers = { "content-type": "application/json", authorization: `Bearer ${token}` };
        return (await fetch(`/stentor.v1.${path}`, { method: "POST", headers, body: "{}" })).status;
      },
      [path, token],
    );
  const status = (token: string) => expect.poll(() => post("Bots/GetMe", token), { intervals: [50] });

  await page.setViewportSize(WIDE);
  await page.goto(`${cluster.url()}/console/#token=${cluster.file.admin_token}`);
  await page.getByRole("link", { name: "Bots" }).click();
  await page.getByRole("button", { name: "New bot" }).click();
  await dialog.getByLabel("User id").fill("helper");
  await dialog.getByLabel("Origins").fill("https://shop.example.com/app");
  await confirm("Save");
  await expect(dialog.getByRole("alert")).toContainText("without a path");
  await dialog.getByLabel("Origins").fill("https://shop.example.com");
  await screenshot(page, "console-new-bot");
  await expectAccessible(page);
  await confirm("Save");
  const first = await shownToken();
  await status(first).toBe(200);
  await expect(card).toContainText("Send, Receive, Files");
  await expect(card).toContainText("https://shop.example.com");

  await open("Edit");
  await dialog.getByLabel("Read all").check();
  await dialog.getByLabel("Files:").uncheck();
  await dialog.getByLabel("Origins").clear();
  await confirm("Save");
  await expect(card).toContainText("Send, Receive, Read all");
  await expect(card).not.toContainText("shop.example.com");
  await screenshot(page, "console-bots");

  await cluster.run("conversation", "create", "--id=alerts", "--user=ann", "--participant=helper");
  await open("Address");
  await dialog.getByLabel("Conversation").fill("alerts");
  await confirm("Show");
  await expect(outcome).toContainText(`${cluster.url()}/slack/${first.split(":")[0]}/`);
  await page.setViewportSize(PHONE);
  expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBeLessThanOrEqual(PHONE.width);
  await expectAccessible(page);

  await open("New token");
  await confirm("Replace");
  const second = await shownToken();
  await status(second).toBe(200);
  await status(first).toBe(401);
  await open("Disable");
  await confirm("Disable");
  await status(second).toBe(401);
  await open("Enable");
  await confirm("Enable");
  await status(second).toBe(200);
  await open("Remove");
  await confirm("Remove");
  await expect(page.getByText("No bots.")).toBeVisible();
  await status(second).toBe(401);
  expect(faults).toEqual([]);
});
