// Word filters and the hook: set in the console, met in the chat. Also the console's languages of search.

import { createServer } from "node:http";
import { expect } from "@playwright/test";
import { Webhook } from "standardwebhooks";
import { group, stored, test } from "./support/chat.js";
import { listen } from "./support/loopback.js";
import { expectAccessible, screenshot } from "./support/pages.js";

test("the sender sees a masked word, and the hook's reason for a refusal", async ({ cluster, visit, page }) => {
  await group(cluster, "tea", "ann", "bob");
  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const outcome = page.getByRole("status", { name: "Outcome" });
  await page.goto(`${cluster.url()}/console/#token=${await cluster.run("token", "--admin", "--for=1h")}`);
  await press("Languages of search");
  await page.getByLabel("Language codes").fill("en, de");
  await press("Save");
  await expect(outcome).toContainText("The languages are saved.");
  expect(await cluster.run("admin", "search", "status")).toContain("languages: de, en");
  await page.getByRole("link", { name: "Filters" }).click();
  await press("New filter");
  await page.getByLabel("Name").fill("rude");
  await page.getByLabel("Effect").selectOption("Mask the word");
  await page.getByLabel("Words, one per line").fill("darn\n\nheck*\ndarn");
  await page.getByLabel("Exact:").check();
  await page.getByLabel("Allow list").fill("heckle");
  await press("Save");
  await expect(page.getByRole("row", { name: /rude/ })).toContainText("Masks the word2");

  let secret = "";
  const server = createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray()).toString();
    const { data } = new Webhook(secret).verify(body, request.headers as Record<string, string>) as {
      data: { text: string };
    };
    response.end(data.text.includes("4111") ? JSON.stringify({ action: "refuse", message: "no card numbers" }) : "");
  });
  const port = await listen(server.unref());
  await press("Set a hook");
  await page.getByLabel("URL").fill(`http://127.0.0.1:${port}/`);
  await page.getByLabel("Timeout in ms").fill("3000");
  await press("Save");
  await expect(outcome).toContainText("whsec_");
  secret = /whsec_[\w+/=]{44}/.exec(await outcome.innerText())?.[0] ?? "";
  await expect(page.getByText("3000 ms")).toBeVisible();
  await screenshot(page, "console-filters");
  await expectAccessible(page);

  const ann = await visit("ann");
  await ann.room("tea").click();
  await ann.say("my card is 4111");
  await expect(ann.page.getByText("No card numbers.")).toBeVisible();
  await ann.say("oh darn it, dárn heckle");
  await expect(ann.message("oh **** it, dárn heckle")).toBeVisible();
  await expect(ann.page.getByText("darn")).toHaveCount(0);
  expect(await stored(cluster, "bob", "tea")).toEqual(["oh **** it, dárn heckle"]);
  server.close();
});
