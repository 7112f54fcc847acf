// Links with one-time codes and with tokens, and signing out.

import { expect } from "@playwright/test";
import { kept, signOut } from "./support/account.js";
import { group, Tab, test } from "./support/chat.js";
import type { Cluster } from "./support/cluster.js";
import { expectAccessible, PHONE } from "./support/pages.js";

async function statusOf(cluster: Cluster, token: string): Promise<number> {
  return (await cluster.post("Users/ListDevices", {}, token, "gateway-2")).status;
}

test.use({ size: { gateways: 2 } });

test("a printed link works in one browser only, and not after signing out", async ({ cluster, newBrowser }) => {
  const link = await cluster.run("token", "--user=lin", "--link");
  const [own, other] = [await newBrowser(), await (await newBrowser({ locale: "zh-CN", viewport: PHONE })).newPage()];
  const tabs = [await own.newPage(), await own.newPage()];
  for (const page of tabs) {
    await page.goto(link);
    await expect(page).toHaveTitle("lin · Stentor");
  }
  await other.goto(link.replace(cluster.url(), cluster.url("gateway-2")));
  await expect(other.getByRole("alert")).toContainText("已被使用");
  await expect(other.locator("html")).toHaveAttribute("lang", "zh-Hans");
  await expectAccessible(other);
  await other.getByLabel("语言").selectOption("en");
  await expect(other.getByRole("heading")).toHaveText("Welcome to Stentor");

  await signOut(tabs[0] ?? other);
  for (const page of tabs) await expect(page.getByRole("status")).toHaveText("You are signed out.");
  const again = await own.newPage();
  await again.goto(link);
  await expect(again.getByRole("alert")).toContainText("already used");
  await again.goto(await cluster.run("token", "--admin", "--link"));
  await expect(again.getByRole("status", { name: "Health" })).toHaveText("Healthy");
});

test("signing out revokes every token of the browser's history, and leaves nothing", async ({
  cluster,
  newBrowser,
}) => {
  await group(cluster, "zebras", "yara", "xeno");
  await group(cluster, "zorros", "yara");
  const tokens = await Promise.all(
    ["1h", "2h"].map((time) => cluster.run("token", "--user=yara", "--device=web", `--for=${time}`)),
  );
  const [browser, elsewhere] = [await newBrowser(), await cluster.token("yara", "phone")];
  const tabs: Tab[] = [];
  for (const token of tokens) {
    const tab = await Tab.open(browser, `${cluster.url()}/chat/#token=${token}&open=zorros`);
    await tab.page.locator(".rooms button").filter({ hasText: "zebras" }).click();
    await tab.box.fill("a draft about zebras");
    tabs.push(tab);
  }
  await signOut((tabs[1] as Tab).page);
  for (const { page } of tabs) {
    await expect(page.getByRole("status")).toHaveText("You are signed out.");
    await expect.poll(() => kept(page)).not.toMatch(/eyJ|yara|zebras|zorros/);
    await page.evaluate(() => navigation.back().finished);
    expect(await page.evaluate(() => navigation.entries().length)).toBe(2);
    expect(await kept(page)).not.toMatch(/eyJ|yara|zebras|zorros/);
  }
  for (const token of tokens) await expect.poll(() => statusOf(cluster, token)).toBe(401);
  expect(await statusOf(cluster, elsewhere)).toBe(200);
});

test("signing out without a connection says so, and is finished later", async ({ cluster, newBrowser }) => {
  const [browser, token] = [await newBrowser(), await cluster.token("offa")];
  const page = await browser.newPage();
  await page.goto(`${cluster.url()}/chat/#token=${token}`);
  expect(await new Tab(page).route()).toContain("gateway-1");
  await browser.route(/SignOut/, (route) => route.abort());
  await signOut(page);
  await expect(page.getByRole("status")).toContainText("has not ended yet");
  await page.close();
  expect(await statusOf(cluster, token)).toBe(200);

  const next = await browser.newPage();
  await next.goto(`${cluster.url()}/chat/#token=${token}`);
  await expect(next.getByRole("alert")).toContainText("signed out with this link");
  await browser.unroute(/SignOut/);
  await expect(next.getByRole("status")).toHaveText("You are signed out.");
  await expect.poll(() => statusOf(cluster, token)).toBe(401);
  expect(await kept(next)).not.toMatch(/eyJ|offa/);
});

test("the data of an ended session can be removed after a reload", async ({ cluster, newBrowser }) => {
  const [page, token] = [await (await newBrowser()).newPage(), await cluster.token("endy")];
  await page.goto(`${cluster.url()}/chat/#token=${token}`);
  expect(await new Tab(page).route()).toContain("gateway-1");
  await cluster.post("Users/SignOut", { token }, token);
  const remove = page.getByRole("button", { name: "Remove my data from this browser" });
  await expect(remove).toBeVisible();
  await page.reload();
  await remove.click();
  await expect(page.getByRole("status")).toHaveText("You are signed out.");
  await expect.poll(() => kept(page)).not.toMatch(/eyJ|endy/);
});
