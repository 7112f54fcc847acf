// Links with one-time codes and with tokens, and signing out.

import { sign } from "node:crypto";
import { readFileSync } from "node:fs";
import { expect } from "@playwright/test";
import { kept, signOut } from "./support/account.js";
import { group, Tab, test } from "./support/chat.js";
import type { Cluster } from "./support/cluster.js";
import { expectAccessible, PHONE } from "./support/pages.js";

async function statusOf(cluster: Cluster, token: string): Promise<number> {
  return (await cluster.post("Users/ListDevices", {}, token, "gateway-2")).status;
}

function tokenWithoutDevice({ dir, file }: Cluster, sub: string): string {
  const iat = Math.floor(Date.now() / 1_000);
  const parts = [
    { typ: "JWT", alg: "EdDSA", kid: "dev" },
    { app: file.app, sub, iat, exp: iat + 3_600 },
  ];
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${signed}.${sign(null, Buffer.from(signed), readFileSync(`${dir}/keys/dev.key`)).toString("base64url")}`;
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
    ["older", "web", "web"].map((device, at) =>
      cluster.run("token", "--user=yara", `--device=${device}`, `--for=${at + 1}h`),
    ),
  );
  const [browser, elsewhere] = [await newBrowser(), await cluster.token("yara", "phone")];
  const tabs: Tab[] = [];
  for (const token of tokens) {
    const tab = await Tab.open(browser, `${cluster.url()}/chat/#token=${token}&open=zorros`);
    await tab.page.locator(".rooms button").filter({ hasText: "zebras" }).click();
    // The server takes no draft as long as the first.
    await tab.box.fill("a draft about zebras".repeat(tabs.length ? 1 : 250));
    tabs.push(tab);
  }
  const last = tabs[2] as Tab;
  await signOut(last.page);
  await expect(last.page.getByRole("dialog", { name: "Sign out" })).toContainText("drafts that were not sent");
  await last.button("Confirm").click();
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

test("a device that another one signs out loses its session and its token", async ({ cluster, newBrowser }) => {
  const tokens = [await cluster.token("remy", "laptop"), await cluster.token("remy", "phone")];
  const [laptop, phone] = (await Promise.all(
    tokens.map(async (token) => Tab.open(await newBrowser(), `${cluster.url()}/chat/#token=${token}`)),
  )) as [Tab, Tab];
  expect(await phone.route()).toContain("gateway-1");
  await laptop.page.getByRole("button", { name: "Settings" }).click();
  await laptop.page.getByText("Devices", { exact: true }).click();
  const devices = laptop.page.getByRole("list", { name: "Devices" }).getByRole("listitem");
  await expect(devices).toHaveText([/laptop.*This device/, /phone.*Sign out/]);
  await expectAccessible(laptop.page);
  await devices.getByRole("button").click();
  await laptop.button("Confirm").click();
  await expect(devices).toHaveCount(1);
  await expect(phone.page.getByRole("alert")).toContainText(/revoked/i);
  await expect.poll(() => Promise.all(tokens.map((token) => statusOf(cluster, token)))).toEqual([200, 401]);
  expect(await kept(phone.page)).not.toContain("eyJ");
});

test("signing out one of two browsers with the same token leaves the other", async ({ cluster, newBrowser }) => {
  const token = tokenWithoutDevice(cluster, "shay");
  const open = async (): Promise<Tab> => Tab.open(await newBrowser(), `${cluster.url()}/chat/#token=${token}`);
  const [laptop, phone] = [await open(), await open()];
  expect(await phone.route()).toContain("gateway-1");
  await laptop.page.getByRole("button", { name: "Settings" }).click();
  await laptop.page.getByText("Devices", { exact: true }).click();
  await laptop.page.getByRole("list", { name: "Devices" }).getByRole("button").click();
  // The page makes this request after its revocations.
  const settled = phone.page.waitForRequest(/signed-out$/);
  await laptop.button("Confirm").click();
  await expect(phone.page.getByRole("alert")).toContainText("removed from your account");
  await settled;
  expect(await kept(phone.page)).not.toContain("eyJ");
  expect(await statusOf(cluster, token)).toBe(200);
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
