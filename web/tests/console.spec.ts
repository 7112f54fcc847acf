// The console against real processes: four brokers in three zones, and a gateway in each.

import { spawn } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type Locator, type Page } from "@playwright/test";
import { figure, test } from "./support/chat.js";
import { Cluster, STENTOR } from "./support/cluster.js";
import { expectAccessible, PHONE, screenshot, WIDE, watch } from "./support/pages.js";

const MARKUP = '<img src=x onerror="alert(1)"><b>bold</b>';
const BROKERS = ["broker-1", "broker-2", "broker-3", "broker-4"];

let cluster: Cluster;
let page: Page;
let faults: string[];

test.use({ viewport: WIDE });

test.beforeAll(async () => {
  cluster = new Cluster();
  await cluster.run("cluster", "up", "--brokers=4", "--gateways=3", "--shards=8", "--zones=a,b,c");
  await cluster.run("conversation", "create", "--id=tea", "--user=ann", "--participant=bob", "--participant=carol");
  await cluster.run("admin", "rebalance");
});

test.afterAll(() => cluster.down());

test.beforeEach(async ({ page: fresh, context }) => {
  [page, faults] = [fresh, await watch(context)];
  // Signing out revokes it.
  await enter(await cluster.run("token", "--admin", "--for=1h"));
  await expect(health()).toHaveText("Healthy");
});

test.afterEach(() => expect(faults).toEqual([]));

const health = (): Locator => page.getByRole("status", { name: "Health" });
const dialog = (): Locator => page.getByRole("dialog");
const alert = (): Locator => page.getByRole("alert").first();
const node = (name: string): Locator => page.getByRole("article", { name });
const rows = (name: string): Locator => page.getByRole("table", { name, exact: true }).locator("tbody tr");
const row = (table: string, hasText: string): Locator => rows(table).filter({ hasText });
const submit = (): Locator => dialog().locator("[type=submit]");
const press = (name: string): Promise<void> => page.getByRole("button", { name, exact: true }).click();
const follow = (name: string): Promise<void> => page.getByRole("link", { name, exact: true }).first().click();

async function enter(token: string): Promise<void> {
  await page.goto(`${cluster.url()}/console/#token=${token}`);
}

async function type(label: string, text: string): Promise<void> {
  await page.getByLabel(label).fill(text);
  await page.keyboard.press("Enter");
}

async function confirm(outcome: string): Promise<void> {
  await submit().click();
  await expect(page.getByRole("status", { name: "Outcome" })).toContainText(outcome);
  await expect(dialog()).toBeHidden();
}

/** What is shown is accessible, and fits a phone. */
async function expectUsable(): Promise<void> {
  await expect(page.getByText("Loading…")).toHaveCount(0);
  await expectAccessible(page);
  await page.setViewportSize(PHONE);
  const tooWide = (all: Element[]): boolean => all.some((one) => one.scrollWidth > one.clientWidth);
  expect(await page.locator("html, dialog").evaluateAll(tooWide)).toBe(false);
  await page.setViewportSize(WIDE);
}

/** A call beside the console, to see what it has done. */
async function call(method: string, body: object, token?: string): Promise<string> {
  return (await cluster.post(method, body, token)).text();
}

interface Shard {
  leader: string;
  voters: string[];
}

/** By their numbers. */
async function shards(): Promise<[Shard, ...Shard[]]> {
  return JSON.parse(await call("Admin/Status", {})).shards;
}

async function placement(): Promise<string[][]> {
  return (await shards()).map(({ voters }) => voters.sort());
}

async function previewed(table: string): Promise<{ shard: number; from: string; to: string }[]> {
  await expect(rows(table).first()).toBeVisible();
  const cells = (await rows(table).allInnerTexts()).map((text) => text.split("\t"));
  return cells.map(([shard = "", from = "", to = ""]) => ({ shard: Number(shard.replace(/\D/g, "")), from, to }));
}

/** Nothing moves before the confirmation, and after it exactly what the preview has said. */
async function expectMovesAsPreviewed(before: string[][], outcome: string): Promise<void> {
  const after = structuredClone(before);
  for (const { shard, from, to } of await previewed("Replicas that move")) {
    after[shard] = (after[shard] ?? []).map((voter) => (voter === from ? to : voter)).sort();
  }
  expect(after).not.toEqual(before);
  await expectUsable();
  expect(await placement()).toEqual(before);
  await confirm(outcome);
  await expect.poll(placement).toEqual(after);
}

/** Connects a device; returns what ends it. */
function connect(user: string, device: string): () => void {
  const words = ["tail", "tea", `--dir=${cluster.dir}`, `--user=${user}`, `--device=${device}`, "--after-seq=0"];
  const child = spawn(STENTOR, words, { stdio: "ignore" });
  return () => child.kill();
}

test("only an admin's token gets in, and it stays in no address", async () => {
  expect(page.url()).toBe(`${cluster.url()}/console/`);
  await page.getByLabel("Theme").selectOption("dark");
  await page.reload();
  await expect(health()).toHaveText("Healthy");
  await expect(page.locator("html")).toHaveCSS("color-scheme", "dark");
  await page.getByLabel("Theme").selectOption("");
  await press("Sign out");
  await expect(page.getByRole("status")).toHaveText("You are signed out.");
  expect(await page.evaluate(() => sessionStorage.length + localStorage.length)).toBe(0);
  await type("Admin token", "nonsense");
  await expect(alert()).toContainText("not a token");
  await expectUsable();
  await type("Admin token", await cluster.token("ann"));
  await expect(alert()).toContainText("needs an admin token");
  await type("Admin token", cluster.file.admin_token.slice(0, -8));
  await expect(alert()).toContainText("UNAUTHENTICATED");
  await type("Admin token", cluster.file.admin_token);
  await expect(health()).toHaveText("Healthy");
  await enter(await cluster.run("token", "--admin", "--for=1s"));
  await expect(alert()).toContainText("has expired");
  expect(page.url()).not.toContain("token");
});

test("a message is followed from its sender to replicas and devices", async () => {
  await cluster.run("send", "tea", MARKUP, "--user=ann", "--device=laptop", "--client-id=order-7");
  await call("Conversations/Update", { conversation: "tea", details: { title: MARKUP } });
  for (let n = 0; n < 25; n++)
    await call("Messages/Send", { conversation: "tea", text: "w".repeat(200) }, cluster.file.users[0]?.token);
  await follow("Conversations");
  await expect(row("Conversations", "tea")).toContainText(MARKUP);
  await expectUsable();
  await type("Id, or its beginning", "coffee");
  await expect(page.getByText("No conversation was found")).toBeVisible();
  await type("Id, or its beginning", "te");
  await follow("tea");
  await press("Next");
  await expect(row("Events", "Event 4")).toContainText(MARKUP);
  await expectUsable();
  await expect(page.locator("main img")).toHaveCount(0);
  await type("Seq or client id", "999");
  await expect(alert()).toContainText("No event has this seq");
  await page.goBack();
  await type("Seq or client id", "order-7");
  await expect(page.getByRole("region", { name: "Sent" })).toContainText("laptop");
  const { slot, shard } = JSON.parse(await cluster.run("admin", "explain", "tea", "--json"));
  await expect(page.getByRole("region", { name: "Accepted" })).toContainText(`Slot${slot}ShardShard ${shard}`);
  await expect(page.getByText("3 of 3 replicas confirm it")).toBeVisible();
  await expect(row("Recipients", "bob")).toContainText("no receipt");
  const at = (seq: number): object[] => [{ conversation: "tea", seq }];
  await call("Users/MoveCursors", { delivered: at(4), read: at(4) }, await cluster.token("bob", "phone"));
  await call("Users/MoveCursors", { delivered: at(3) }, await cluster.token("bob", "tablet"));
  await expect(row("Recipients", "bob")).toContainText(/read.*phone has it.*tablet unconfirmed/);
  await expect(row("Recipients", "carol")).toContainText("no receipt");
  await expectUsable();
  await page.goto(`${cluster.url()}/console/#/conversations/coffee`);
  await expect(alert()).toContainText("UNKNOWN_CONVERSATION");
});

test("a user's sessions show, a device is removed and tokens are revoked", async () => {
  const [phone, tablet] = [await cluster.token("carol", "phone"), await cluster.token("carol", "tablet")];
  const disconnect = connect("carol", "phone");
  try {
    await follow("Users");
    await expect(page.getByRole("link", { name: "carol" })).toBeVisible();
    await expectUsable();
    await type("User id", "carol");
    await expect(row("Devices", "phone")).toContainText(/gateway-\d/);
    await expect(page.getByRole("link", { name: "tea" })).toBeVisible();
    await expectUsable();
  } finally {
    disconnect();
  }
  await press("Revoke phone");
  await expectUsable();
  await confirm("carol on phone are revoked");
  await expect.poll(() => call("Users/ListDevices", {}, phone)).toContain("TOKEN_REVOKED");
  expect(await call("Users/ListDevices", {}, tablet)).toContain("phone");
  await press("Remove phone");
  await expectUsable();
  await confirm("is removed");
  await expect(page.getByText("No devices.")).toBeVisible();
  await press("Revoke all tokens");
  await confirm("of carol are revoked");
  await expect.poll(() => call("Users/ListDevices", {}, tablet)).toContain("TOKEN_REVOKED");
});

test("the encryption policy is set", async () => {
  await follow("Apps");
  await expect(page.getByText("Forbidden", { exact: true })).toBeVisible();
  await press("Change the policy");
  await dialog().getByRole("combobox").selectOption("Allowed");
  await expectUsable();
  await confirm("The encryption policy is saved");
  await expect(page.getByText("Allowed", { exact: true })).toBeVisible();
  expect(await cluster.run("admin", "config", "show", "--json")).toContain("ENCRYPTION_MODE_ALLOW");
});

test("keys are added and removed, but not the operator's own", async () => {
  const { app } = cluster.file;
  const pair = generateKeyPairSync("ed25519");
  const pem = pair.publicKey.export({ type: "spki", format: "pem" }).toString();
  const file = join(cluster.dir, "second.key");
  writeFileSync(file, pair.privateKey.export({ type: "pkcs8", format: "pem" }));
  const mint = (app: string): Promise<string> =>
    cluster.run("token", "--admin", `--signing-key=${file}`, `--app=${app}`);
  const token = await mint(app);
  await follow("Apps");
  await press(`Add a key to ${app}`);
  await page.getByLabel("Public key (PEM)").fill("no key");
  await type("Key id", "second");
  await expect(alert()).toContainText("MALFORMED");
  await expectUsable();
  await page.getByLabel("Public key (PEM)").fill(pem);
  await confirm("has the key second");
  await expect.poll(() => call("Admin/Status", {}, token)).toContain("clusterId");
  await expect(rows(`Keys of ${app}`)).toContainText(["development", "second"]);
  await expectUsable();
  await press("Remove dev");
  await expect(alert()).toContainText("lock you out");
  await expect(submit()).toBeDisabled();
  await expectUsable();
  await press("Cancel");
  await press("Remove second");
  await confirm("is removed");
  await expect.poll(() => call("Admin/Status", {}, token)).toContain("UNAUTHENTICATED");
  await press("New app");
  await page.getByLabel("Key id").fill("second");
  await page.getByLabel("Public key (PEM)").fill(pem);
  await dialog().getByLabel("App").fill(app);
  await submit().click();
  await expect(alert()).toContainText("exists already");
  await expectUsable();
  await dialog().getByLabel("App").fill("shop");
  await confirm("shop has the key");
  await expect(rows("Keys of shop")).toHaveCount(1);
  await enter(await mint("shop"));
  await follow("Conversations");
  await expect(page.getByText("No conversation was found")).toBeVisible();
});

test("leaders change and a replica moves as previewed", async () => {
  await follow("Shards");
  await expect(rows("Shards")).toHaveCount(9);
  await expectUsable();
  // The broker that the gateway asks has no replica of these.
  const elsewhere = [...(await shards()).entries()].filter(
    ([, { voters, leader }]) => !voters.includes("broker-1") && leader !== "broker-2",
  );
  expect(elsewhere.length).toBeGreaterThan(0);
  for (const [shard] of elsewhere) {
    await press(`Change leader of ${shard ? `Shard ${shard}` : "Meta shard"}`);
    await page.getByLabel("New leader").selectOption("broker-2");
    await expect(dialog()).toContainText("hands over to broker-2");
    if (shard === elsewhere[0]?.[0]) await expectUsable();
    await confirm("is led by broker-2");
  }
  await expect.poll(() => call("Admin/Preview", {})).not.toContain("underWay");
  await follow("Overview");
  await press("Rebalance");
  const changes = await previewed("Leaders that change");
  await expectUsable();
  await confirm("has begun");
  for (const { shard, to } of changes) await expect.poll(async () => (await shards())[shard]?.leader).toBe(to);
  await follow("Shards");
  await type("Filter", "8");
  await expect(rows("Shards")).toHaveCount(1);
  const before = await placement();
  await press("Move a replica of Shard 8");
  await dialog()
    .getByLabel("From")
    .selectOption(before[8]?.includes("broker-1") ? "broker-1" : "broker-4");
  await expectMovesAsPreviewed(before, "Shard 8 moves");
});

test("a broker is drained and resumed as previewed", async () => {
  await expectUsable();
  const before = await placement();
  await press("Drain broker-4");
  await expectMovesAsPreviewed(before, "has begun");
  await expect(node("broker-4")).toContainText("drained");
  const another = page.getByRole("button", { name: "Drain broker-2" });
  await another.press("Enter");
  await expect(dialog()).toContainText("TOO_FEW_BROKERS");
  await expect(submit()).toBeDisabled();
  await page.keyboard.press("Escape");
  await expect(another).toBeFocused();
  const drained = await placement();
  await press("Resume broker-4");
  await expectMovesAsPreviewed(drained, "takes replicas again");
  await expect(health()).toHaveText("Healthy");
  await press("Dismiss");
  await screenshot(page, "console-wide");
  await page.setViewportSize(PHONE);
  await page.emulateMedia({ colorScheme: "dark" });
  await expect(page.locator("html")).toHaveJSProperty("clientWidth", PHONE.width);
  await page.evaluate(() => scrollTo(0, 0));
  await screenshot(page, "console-phone");
});

test("a shard is split as previewed, and automatic splits are switched off", async () => {
  await follow("Shards");
  await press("Change automatic splits");
  await page.getByLabel("Split shards automatically").uncheck();
  await page.getByLabel("Largest shard").fill("2.5");
  await confirm("Automatic splits are off");
  expect(JSON.parse(await call("Admin/GetAutoSplit", {}))).not.toHaveProperty("enabled");
  await press("Split Shard 1");
  await expect(rows("Halves")).toContainText(["0–1023", /9 \(new\)\s*1024–2047/]);
  await expectUsable();
  expect(await shards()).toHaveLength(9);
  await confirm("upper slots to shard 9");
  await expect(row("Shards", "from 1")).toContainText("1024–2047");
  await expect(page.getByRole("region", { name: "Automatic splits" })).toContainText("2.5 GB");
});

async function expectShownSoon(broker: string, which: NodeJS.Signals): Promise<void> {
  const began = performance.now();
  cluster.signal(broker, which);
  await page.waitForFunction((card) => card?.textContent.includes("unreachable"), await node(broker).elementHandle());
  figure(
    `from ${which} until ${broker} shows as unreachable`,
    performance.now() - began,
    which === "SIGKILL" ? 5_000 : 7_000,
  );
  if (which === "SIGKILL") expect(performance.now() - began).toBeLessThan(5_000);
  await expect(health()).toContainText(`${broker} unreachable`);
}

test("a frozen broker and each killed one show", async () => {
  // The gateway asks the first broker until that fails, and then the next one.
  await cluster.run("admin", "transfer-leader", "0", "broker-2");
  try {
    await expectShownSoon("broker-1", "SIGSTOP");
    await expectUsable();
  } finally {
    cluster.signal("broker-1", "SIGCONT");
  }
  await expect(health()).toHaveText("Healthy");
  const [meta] = await shards();
  for (const broker of new Set([meta.leader, ...BROKERS])) {
    await expectShownSoon(broker, "SIGKILL");
    await cluster.run("cluster", "start", broker);
    await expect(health()).toHaveText("Healthy");
  }
});

test("without its gateway the console says that its data is stale", async () => {
  await press("Drain broker-4");
  await expect(submit()).toBeEnabled();
  cluster.signal("gateway-1", "SIGSTOP");
  try {
    await expect(submit()).toBeDisabled();
    await press("Cancel");
    await expect(health()).toHaveText("Health unknown");
  } finally {
    await cluster.run("cluster", "kill", "gateway-1");
  }
  await expect(alert()).toContainText(/cannot be reached.*Stale/);
  await expectUsable();
  await cluster.run("cluster", "start", "gateway-1");
  await expect(health()).toHaveText("Healthy");
});
