// The chat's start with a large inbox, and its main thread while a backlog is decrypted.

import { type BrowserContext, expect } from "@playwright/test";
import * as sdk from "../../clients/web/src/node.js";
import { FIGURES, figure, numbered, Tab } from "./support/chat.js";
import type { Cluster } from "./support/cluster.js";
import { setPolicy, test } from "./support/encrypted.js";

const [CONVERSATIONS, ENCRYPTED, MESSAGES] = [5_000, 1_000, 2_000];
const LIMIT_MS = { firstRows: 2_000, task: 200 };
const CONCURRENCY = 16;
const PATIENT = { timeout: 300_000 };
const { GROUP } = sdk.ConversationKind;

/** Notes the long tasks, and the frames in which the list first has rows, and rows with their last messages. */
const OBSERVE = `window.tasks = [];
  new PerformanceObserver((seen) => tasks.push(...seen.getEntries())).observe({ type: "longtask" });
  for (const [name, selector] of [["rows", ".rooms button"], ["messages", ".rooms button .quiet > bdi"]])
    new MutationObserver((_, observer) => {
      if (!document.querySelector(selector)) return;
      observer.disconnect();
      requestAnimationFrame(() => setTimeout(() => performance.mark(name)));
    }).observe(document, { childList: true, subtree: true });`;

test.use({ size: { brokers: 1, gateways: 1 } });
test.describe.configure({ timeout: 1_200_000 });
test.skip(!FIGURES, "a measurement that needs a quiet machine");

async function forEach(ids: string[], work: (id: string) => Promise<unknown>): Promise<void> {
  const rest = ids.values();
  const drain = async (): Promise<void> => {
    for (const id of rest) await work(id);
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, drain));
}

async function open(cluster: Cluster, context: BrowserContext, user: string, device: string): Promise<Tab> {
  await context.addInitScript(OBSERVE);
  return Tab.open(context, `${cluster.url()}/chat/#token=${await cluster.token(user, device)}`);
}

async function timeOf({ page }: Tab, mark: string): Promise<number> {
  const marked = (name: string): number | undefined => performance.getEntriesByName(name)[0]?.startTime;
  return Number(await (await page.waitForFunction(marked, mark, { ...PATIENT, polling: 250 })).jsonValue());
}

/** While the page's script loads, and afterwards. Browsers report tasks of 50 ms and more, so 0 stands for less than that. */
function longestTasks({ page }: Tab): Promise<[number, number]> {
  return page.evaluate(`{
    const loadedMs = performance.getEntriesByType("navigation")[0].domContentLoadedEventStart;
    const longest = (isLater) => Math.max(0, ...tasks.filter((it) => it.startTime >= loadedMs === isLater).map((it) => it.duration));
    [longest(false), longest(true)];
  }`);
}

function median(values: number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] as number;
}

test("a new device lists the first of 5,000 conversations", { tag: "@soak" }, async ({
  cluster,
  device,
  newBrowser,
}) => {
  const measure = async (kind: string): Promise<void> => {
    const [rows, messages] = [[] as number[], [] as number[]];
    for (const name of numbered(kind, 3)) {
      const context = await newBrowser();
      const tab = await open(cluster, context, "reader", name.replace(" ", "-"));
      rows.push(await timeOf(tab, "rows"));
      messages.push(await timeOf(tab, "messages"));
      await context.close();
    }
    figure(`first rows, ${kind}, median of ${rows.map(Math.round)}`, median(rows), LIMIT_MS.firstRows);
    figure(`their last messages, ${kind}, median of ${messages.map(Math.round)}`, median(messages), Infinity);
  };
  const ids = numbered("room", CONVERSATIONS).map((name) => name.replace(" ", "-"));
  const plain = await device("writer", { device: "plain", encryption: false, onlySubscribed: true });
  await forEach(ids, async (conversation) => {
    await plain.create({ kind: GROUP, conversation, participants: ["reader"] });
    await plain.send(conversation, "hello");
  });
  await measure("plain");

  await setPolicy(cluster, "allow");
  const [writer, phone] = [
    await device("writer", { onlySubscribed: true }),
    await device("reader", { onlySubscribed: true }),
  ];
  await Promise.all([writer, phone].map((client) => sdk.keysOf(client).getStatus()));
  await phone.close();
  // They become the newest, so the whole first page is encrypted.
  await forEach(ids.slice(0, ENCRYPTED), async (conversation) => {
    await writer.enableEncryption({ conversation });
    await writer.send(conversation, "secret");
  });
  await measure("encrypted");
});

// The chat reads a backlog of more than 100 events from history, and a shorter one from the stream.
for (const conversations of [1, 20]) {
  const name = `${MESSAGES} messages of ${conversations} conversation${conversations > 1 ? "s" : ""}`;
  test(`the page responds while it decrypts ${name}`, { tag: "@soak" }, async ({ cluster, device, newBrowser }) => {
    await setPolicy(cluster, "allow");
    const [user, context] = [`away-${conversations}`, await newBrowser()];
    const writer = await device(`writer-${conversations}`, { onlySubscribed: true });
    const ids = numbered(user, conversations).map((name) => `${name.replace(" ", "-")}-x`);
    const before = await open(cluster, context, user, "browser");
    const keys = async (): Promise<unknown> =>
      (await writer.call(sdk.Encryption.method.getKeys, { user })).keys?.devices.length;
    await expect.poll(keys).toBe(1);
    await forEach(ids, async (conversation) => {
      await writer.create({ kind: GROUP, conversation, participants: [user], encrypted: true });
      await writer.send(conversation, "hello");
    });
    await expect(before.page.locator(".rooms button", { hasText: "hello" })).toHaveCount(conversations, PATIENT);
    await before.page.close();
    const lines = numbered("line", MESSAGES / conversations);
    await forEach(ids, async (id) => {
      for (const line of lines) await writer.send(id, line);
    });

    const tab = await Tab.open(context, `${cluster.url()}/chat/`);
    const decrypted = tab.page.locator(".rooms button", { hasText: lines.at(-1) });
    await expect(decrypted).toHaveCount(conversations, PATIENT);
    await expect(tab.texts.first()).toBeVisible(PATIENT);
    figure(`from the start until ${name} are decrypted`, await tab.page.evaluate("performance.now()"), Infinity);
    const [loading, decrypting] = await longestTasks(tab);
    figure("longest task while the script loads", loading, Infinity);
    figure(`longest task while ${name} are decrypted`, decrypting, LIMIT_MS.task);
  });
}
