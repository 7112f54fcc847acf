// A consumer group: made in the console, and read by the SDK in Node.

import { readFileSync } from "node:fs";
import { expect } from "@playwright/test";
import { consumeFeed } from "../../clients/web/src/node.js";
import { test } from "./support/chat.js";
import { Cluster } from "./support/cluster.js";
import { expectAccessible, screenshot } from "./support/pages.js";

const cluster = new Cluster();
test.beforeAll(() => cluster.run("cluster", "up", "--brokers=1", "--workers=1", "--shards=2"));
test.afterAll(() => cluster.down());

test("the console shows workers and a group's lag, which a consumer works off", async ({ page }) => {
  const press = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const outcome = page.getByRole("status", { name: "Outcome" });
  await page.goto(`${cluster.url()}/console/#token=${await cluster.run("token", "--admin", "--for=1h")}`);
  await expect(page.getByRole("article", { name: "worker-1" })).toContainText("webhook");
  await screenshot(page, "console-workers");

  await page.getByRole("link", { name: "Feed", exact: true }).click();
  await press("New group");
  await page.getByLabel("Name").fill("audit");
  await press("Create");
  await expect(outcome).toContainText("stentor_feed_");
  const token = /stentor_feed_[\w-]+/.exec(await outcome.innerText())?.[0] ?? "";
  await screenshot(page, "console-feed");
  await cluster.run("conversation", "create", "--kind=group", "--id=tea");
  await cluster.send("ann", "tea", ["one", "two"]);
  const lag = page.getByRole("row", { name: /audit/ }).getByRole("cell").nth(2);
  await page.reload();
  await expect(lag).toHaveText("3");
  await expectAccessible(page);

  const [stop, texts] = [new AbortController(), [] as unknown[]];
  const server = { url: cluster.url().replace("http:", "https:"), ca: readFileSync(cluster.file.ca, "utf8") };
  await consumeFeed({ ...server, token, group: "audit", signal: stop.signal }, (entries) => {
    texts.push(...entries.flatMap(({ event }) => (event?.content.case === "text" ? [event.content.value] : [])));
    if (texts.includes("two")) stop.abort();
  });
  expect(texts).toEqual(["one", "two"]);
  await page.reload();
  await expect(lag).toHaveText("0");

  await press("Reset audit");
  await press("Reset");
  await expect(lag).toHaveText("3");
  await press("Delete audit");
  await press("Delete");
  await expect(page.getByText("No service follows this app's events.")).toBeVisible();
});
