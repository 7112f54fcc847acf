// The worker that runs the WebAssembly module: its restart, pages of other origins, and the fallback to the page's thread.

import { createServer } from "node:http";
import { expect, type Page } from "@playwright/test";
import * as sdk from "../../clients/web/src/node.js";
import { openPage, setPolicy, test, textsIn, textsOf } from "./support/encrypted.js";
import { listen } from "./support/loopback.js";

test.beforeEach(({ cluster }) => setPolicy(cluster, "allow"));

async function expectExchange(page: Page, user: string, friend: sdk.Client): Promise<void> {
  const conversation = await friend.direct(user, { encrypted: true });
  await friend.send(conversation, "question");
  await page.evaluate((conversation) => client.send(conversation, "answer").then(() => {}), conversation);
  expect(await textsIn(page, conversation)).toEqual(["question", "answer"]);
  expect(await textsOf(friend, conversation)).toEqual(["question", "answer"]);
}

test("a worker that dies is replaced, and none outlives its client", async ({ cluster, device, newBrowser }) => {
  const page = await openPage(await newBrowser(), cluster.url(), await cluster.token("mortal"));
  const running = (): string[] => page.workers().map((worker) => worker.url());
  expect(running()).toEqual([`${cluster.url()}/stentor-mls-worker.js`]);
  await page.evaluate("window.errors = []; client.on('error', ({ reason }) => errors.push(reason)); 0");
  await page.workers()[0]?.evaluate("setTimeout(() => close())");
  await expect.poll(() => page.evaluate("errors")).toEqual(["INTERNAL"]);
  await expectExchange(page, "mortal", await device("survivor"));
  expect(running()).toHaveLength(1);
  await page.evaluate(() => client.close());
  await expect.poll(running).toEqual([]);
  expect(await page.evaluate("errors")).toEqual(["INTERNAL"]);
});

test("a page of another origin has a worker if its policy allows one", async ({ cluster, device, browser }) => {
  const [gateway, friend] = [cluster.url(), await device("friend")];
  const scripts = `script-src ${gateway} 'wasm-unsafe-eval'`;
  const trusted = `${scripts}; worker-src blob: ${gateway}; require-trusted-types-for 'script'`;
  const cases = [
    { user: "allowed", policy: `${trusted}; trusted-types stentor-mls`, workers: 1 },
    { user: "untrusted", policy: `${trusted}; trusted-types stentor`, workers: 0 },
    { user: "forbidden", policy: scripts, workers: 0 },
  ];
  const server = createServer(({ url }, response) => {
    const policy = cases.find(({ user }) => url === `/${user}`)?.policy ?? "";
    response.writeHead(200, { "content-type": "text/html", "content-security-policy": policy }).end();
  });
  const port = await listen(server.unref());
  // The pages violate their policies, which `newBrowser` does not tolerate.
  const context = await browser.newContext();
  const uncaught: Error[] = [];
  context.on("weberror", (error) => uncaught.push(error.error()));
  for (const { user, workers } of cases) {
    const page = await openPage(context, gateway, await cluster.token(user), `http://localhost:${port}/${user}`);
    await expectExchange(page, user, friend);
    expect(page.workers(), user).toHaveLength(workers);
  }
  expect(uncaught).toEqual([]);
  await context.close();
  server.close();
});

test("the chat decrypts in a worker, also without a network", async ({ device, visit }) => {
  const [ann, bob] = [await visit("ann"), await device("bob")];
  const devices = async (): Promise<unknown> =>
    (await bob.call(sdk.Encryption.method.getKeys, { user: "ann" })).keys?.devices.length;
  await expect.poll(devices).toBe(1);
  await bob.create({ kind: sdk.ConversationKind.GROUP, conversation: "tea", participants: ["ann"], encrypted: true });
  await bob.send("tea", "hello");
  await expect(ann.room("tea")).toContainText("hello");
  const running = (): string[] => ann.page.workers().map((worker) => new URL(worker.url()).pathname);
  expect(running()).toEqual(["/chat/mls-worker.js"]);
  const isStored = async (): Promise<boolean> => !!(await caches.match("chat.wasm", { ignoreVary: true }));
  await expect.poll(() => ann.page.evaluate(isStored)).toBe(true);
  await ann.page.context().setOffline(true);
  await ann.page.reload();
  await expect(ann.room("tea")).toContainText("hello");
  // It takes the lock once it runs.
  const locks = async (): Promise<unknown> => (await navigator.locks.query()).held?.map(({ name }) => name);
  await expect.poll(() => ann.page.evaluate(locks)).toContainEqual(expect.stringContaining("stentor/worker/"));
});
