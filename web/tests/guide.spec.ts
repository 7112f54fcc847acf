// "Build a messenger" (docs/guide.md) as printed: its commands and files, in an empty folder.

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { type BrowserContext, expect } from "@playwright/test";
import { test } from "./support/chat.js";
import { packSdk, ROOT } from "./support/docs.js";
import { PushBrowser } from "./support/push/browser.js";
import { World } from "./support/push/world.js";
import { editions } from "./support/released.js";

const run = promisify(execFile);
const guide = readFileSync(join(ROOT, "docs/guide.md"), "utf8");
const [project = "", start = ""] = [...guide.matchAll(/```sh\n(.*?)```/gs)].map((block) => block[1]);
const printed = [...guide.matchAll(/^`([\w./]+)`:\n\n```\w+\n(.*?)```/gms)].map((block) => block.slice(1));
let world: World;
let backend: ChildProcess | undefined;
let bob: PushBrowser | undefined;

test.afterEach(async () => {
  if (backend?.pid) process.kill(-backend.pid);
  await bob?.context.close();
  await world.down();
  [backend, bob] = [undefined, undefined];
});

/** Follows the guide, and returns the address that it prints. */
async function follow(files: Record<string, string>): Promise<string> {
  const { dir } = world.cluster;
  const own = Object.entries(process.env).filter(([name]) => !/^(npm_|NODE_PATH$)/.test(name));
  const SDK = await packSdk(dir);
  const env = { ...Object.fromEntries(own), npm_config_prefer_offline: "true", STENTOR_DIR: dir, SDK, PORT: "0" };
  const cwd = join(dir, "messenger");
  mkdirSync(cwd);
  const { "project.sh": project = "", "start.sh": start = "", ...sources } = files;
  await run("bash", ["-euc", project], { cwd, env });
  expect(printed).toHaveLength(6);
  for (const [name, content] of Object.entries(sources)) writeFileSync(join(cwd, name), content);
  const child = spawn("bash", ["-euc", start], { cwd, env, detached: true, stdio: ["ignore", "pipe", "inherit"] });
  backend = child;
  for await (const line of createInterface(child.stdout)) if (line.startsWith("http://")) return line;
  backend = undefined;
  throw new Error(`the backend ended with ${child.exitCode ?? (await once(child, "exit"))}`);
}

const today: Record<string, string> = { "project.sh": project, "start.sh": start, ...Object.fromEntries(printed) };
for (const { suffix, files } of editions(today, "guide"))
  test(`the guide's messenger${suffix} has an inbox, files and push notifications`, async ({ browser }) => {
    const context = await browser.newContext({ httpCredentials: { username: "ann", password: "secret" } });
    await expectMessenger(context, files).finally(() => context.close());
  });

async function expectMessenger(context: BrowserContext, files: Record<string, string>): Promise<void> {
  world = new World();
  await world.up();
  const address = await follow(files);
  expect((await fetch(`${address}session?device=d`)).status).toBe(401);

  const ann = await context.newPage();
  bob = await new PushBrowser(world, address).start({ httpCredentials: { username: "bob", password: "secret" } });
  const page = await bob.context.newPage();
  await Promise.all([ann.goto(address), page.goto(address)]);
  await expect(page.locator("nav button")).toHaveText("Team (0)");
  await expect(page.getByText("Notify me")).toBeHidden();

  await ann.locator("nav button").click();
  await ann.getByLabel("Message").fill("<b>minutes</b>");
  await ann
    .getByLabel("File")
    .setInputFiles({ name: "a.txt", mimeType: "text/plain", buffer: Buffer.from("tea at 5") });
  await ann.getByRole("button", { name: "Send" }).click();
  await expect(page.locator("nav button")).toHaveText("Team (1) <b>minutes</b>");
  await bob.receive();
  expect(await bob.shown()).toMatchObject([{ title: "Team", body: expect.stringContaining("<b>minutes</b>") }]);

  await page.locator("nav button").click();
  await expect(page.locator("main p")).toHaveText(["ann: <b>minutes</b> a.txt"]);
  const file = await fetch((await page.getByRole("link").getAttribute("href")) ?? "");
  expect(await file.text()).toBe("tea at 5");
  await expect(page.locator("nav button")).toHaveText("Team (0) <b>minutes</b>");
  await page.getByLabel("Message").fill("thanks");
  await page.keyboard.press("Enter");
  await expect(ann.locator("main p")).toHaveText(["ann: <b>minutes</b> a.txt", "bob: thanks"]);
  expect([...world.faults, ...bob.faults]).toEqual([]);
}
