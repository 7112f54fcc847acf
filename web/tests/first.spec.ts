// A newcomer's first minutes: the addresses that `make run` prints, and the programs of docs/sdks/typescript.md as they
// stand there.

import { createServer } from "node:http";
import { gzipSync } from "node:zlib";
import { expect } from "@playwright/test";
import { figure, Tab, test } from "./support/chat.js";
import { withDemo } from "./support/demo.js";
import { documented } from "./support/docs.js";
import { listen } from "./support/loopback.js";
import { expectAccessible, PHONE, screenshot } from "./support/pages.js";
import { editions } from "./support/released.js";

test("the demo's addresses lead into its conversations", async ({ newBrowser }) => {
  const since = Date.now();
  await withDemo([], async (first, second) => {
    // Two windows of one browser.
    const browser = await newBrowser();
    const [ann, bob] = [new Tab(await browser.newPage()), new Tab(await browser.newPage())];
    await ann.page.goto(first);
    await expect(ann.texts.nth(5)).toBeVisible();
    const [paint, messages] = await ann.page.evaluate(() => [
      performance.getEntriesByName("first-contentful-paint")[0]?.startTime,
      performance.now(),
    ]);
    figure("first paint", paint ?? Infinity, 1_000);
    figure("first messages", messages ?? Infinity, Infinity);
    await bob.page.goto(second);
    await ann.say("Has anybody tried `do-release-upgrade` on the new laptops?");
    await expect(bob.message("new laptops")).toBeInViewport();
    figure("from the start to a message in the second window", Date.now() - since, 60_000);

    await bob.act("new laptops", "👍");
    await bob.act("new laptops", "Reply");
    await bob.say("Yes, it took **20 minutes** and everything works.");
    await expect(ann.message("20 minutes")).toBeInViewport();
    await expect(ann.page.locator(".rooms button")).toHaveCount(5);
    await expect(ann.message("new laptops").getByRole("img", { name: "Read" })).toBeVisible();
    await expectAccessible(ann.page);
    await screenshot(ann.page, "chat-wide");
    await bob.page.setViewportSize(PHONE);
    await bob.page.emulateMedia({ colorScheme: "dark" });
    await expect(bob.message("20 minutes")).toBeInViewport();
    await screenshot(bob.page, "chat-phone");

    await ann.page.locator(".rooms button", { hasText: "Saturday's hike" }).click();
    const ridge = ann.message("This ridge, on Saturday?").first();
    await expect(ridge.locator("img").last()).toHaveJSProperty("complete", true);
    await expect(ridge).toContainText(/👍\s*2[\s\S]*2 replies/);
    await expect(ann.message("When do we start?")).toContainText("8:30");
  });
});

test("the first page shows its message", async ({ cluster, newBrowser }) => {
  const html = documented("A first page", "html");
  expect(html.trim().split("\n").length).toBeLessThanOrEqual(15);
  for (const { suffix, files } of editions({ "hello.html": html })) {
    const ann = `ann${suffix}`;
    const filled = files["hello.html"]
      .replaceAll("$GATEWAY", new URL(cluster.url()).host)
      .replace("$TOKEN", await cluster.token(ann, "page"));
    const server = createServer((_, answer) => answer.setHeader("content-type", "text/html").end(filled));
    const port = await listen(server.unref());
    const page = await (await newBrowser()).newPage();
    await page.goto(`http://localhost:${port}/hello.html`);
    await expect(page.locator("p")).toHaveText([`${ann}: hello from a page`]);
    await cluster.send("bob", `direct/${ann}/bob`, ["hello back"]);
    await expect(page.locator("p")).toHaveText([`${ann}: hello from a page`, "bob: hello back"]);
    server.close();
  }
});

test("the SDK has less than 60 kB compressed", async ({ cluster }) => {
  const bytes = gzipSync(await (await fetch(`${cluster.url()}/stentor.js`)).text()).length;
  console.log(`figure: the SDK, compressed: ${bytes} bytes`);
  expect(bytes).toBeGreaterThan(10_000);
  expect(bytes).toBeLessThan(60_000);
});

test("the modules for stores, the offline cache, files, calls and bots are small, and share the SDK's classes", async ({
  cluster,
  newBrowser,
}) => {
  const page = await (await newBrowser()).newPage();
  await page.goto(`${cluster.url()}/chat/`);
  for (const [part, name, limit] of [
    ["stores", "Stores", 15_000],
    ["offline", "offline", 13_000],
    ["files", "uploadFile", 9_000],
    ["calls", "CallManager", 16_000],
    ["bots", "buttonsOf", 9_000],
  ] as const) {
    const path = `/stentor-${part}.js`;
    const bytes = gzipSync(await page.evaluate((path) => fetch(path).then((file) => file.text()), path)).length;
    console.log(`figure: the SDK's ${part}, compressed: ${bytes} bytes`);
    expect(bytes).toBeLessThan(limit);
    const both = `Promise.all([import("/stentor.js"), import("${path}")])`;
    const facts = `${both}.then(([base, part]) => [part.Client === base.Client, typeof part.${name}, typeof base.${name}])`;
    expect(await page.evaluate(facts)).toEqual([true, "function", "undefined"]);
  }
});
