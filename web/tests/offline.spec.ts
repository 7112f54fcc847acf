// The chat and the SDK without a gateway: starts, reading, sends across a killed browser, and what a device removes.

import { join } from "node:path";
import { type BrowserContext, chromium, expect, type Page } from "@playwright/test";
import type * as sdk from "../../clients/web/src/index.js";
import { Client, ConversationKind, keysOf, MemoryRowStore } from "../../clients/web/src/node.js";
import { figure, group, numbered, stored, Tab } from "./support/chat.js";
import { LAUNCH } from "./support/chromium.js";
import { setPolicy, textsOf } from "./support/encrypted.js";
import { WIDE, watch } from "./support/pages.js";
import { test } from "./support/users.js";

declare global {
  /** In the page of the SDK's test. */
  var device: { sdk: typeof sdk; client: sdk.Client };
}

/** The values of the page's databases whose names end like this, as text. */
function dump(page: Page, ending: string): Promise<string> {
  return page.evaluate(async (ending) => {
    const result = <T>(request: IDBRequest<T>): Promise<T> =>
      new Promise((resolve) => (request.onsuccess = () => resolve(request.result)));
    const values: unknown[] = [];
    for (const { name = "" } of await indexedDB.databases()) {
      const database = name.endsWith(ending) ? await result(indexedDB.open(name)) : undefined;
      for (const table of database?.objectStoreNames ?? [])
        values.push(await result((database as IDBDatabase).transaction(table).objectStore(table).getAll()));
      database?.close();
    }
    return JSON.stringify(values, (_, value) =>
      value instanceof Uint8Array ? new TextDecoder().decode(value) : typeof value === "bigint" ? 0 : value,
    );
  }, ending);
}

/** Ends all processes of a browser at once, without a chance to write anything. */
async function killer(context: BrowserContext): Promise<() => Promise<unknown>> {
  const devTools = await context.browser()?.newBrowserCDPSession();
  const { processInfo = [] } = (await devTools?.send("SystemInfo.getProcessInfo")) ?? {};
  expect(processInfo.map(({ type }) => type)).toContain("browser");
  return () => {
    const closed = context.waitForEvent("close");
    for (const { id } of processInfo.sort((a, b) => Number(b.type === "browser") - Number(a.type === "browser"))) {
      try {
        process.kill(id, "SIGKILL");
      } catch {
        // It has ended with the browser's main process.
      }
    }
    return closed;
  };
}

/** A stored script of another version is not used while the gateway responds, and is replaced. */
async function expectUpgrade({ page, box }: Tab): Promise<void> {
  const script = (): Promise<string> =>
    page.evaluate(
      async () => (await (await caches.match("chat.js", { ignoreVary: true }))?.text())?.slice(0, 12) ?? "",
    );
  await expect.poll(script).toContain("Stentor");
  await page.evaluate(async () => (await caches.open("stentor-chat")).put("chat.js", new Response("// old")));
  await page.reload();
  await expect(box).toBeVisible();
  expect(await page.evaluate(() => navigator.serviceWorker.controller?.state)).toBe("activated");
  await expect.poll(script).toContain("Stentor");
}

test.use({ size: { gateways: 2 } });

test("the chat opens offline, and 100 sends survive two killed browsers", async ({ cluster }) => {
  await Promise.all(["trail", "camp"].map((id) => group(cluster, id, "ida", "jon")));
  await cluster.send("jon", "camp", ["never opened"]);
  await cluster.send("jon", "trail", numbered("earlier", 3));
  const [faults, contexts] = [[] as string[][], [] as BrowserContext[]];
  const launch = async (): Promise<Tab> => {
    const context = await chromium.launchPersistentContext(join(cluster.dir, "profile"), { ...LAUNCH, viewport: WIDE });
    contexts.push(context);
    faults.push(await watch(context));
    return new Tab(context.pages()[0] as Page);
  };
  const [address, queued] = [`${cluster.url()}/chat/`, numbered("queued", 100)];
  try {
    let tab = await launch();
    await tab.page.goto(`${address}#token=${await cluster.token("ida")}`);
    await expect(tab.texts).toHaveText(numbered("earlier", 3));
    await expectUpgrade(tab);
    await expect.poll(() => dump(tab.page, "/offline")).toMatch(/never opened.*never opened/);
    await Promise.all([tab.page.context().close(), cluster.run("cluster", "kill", "gateway-1")]);

    tab = await launch();
    const since = Date.now();
    await tab.page.goto(address);
    await expect(tab.texts).toHaveText(numbered("earlier", 3));
    figure("from an offline start to the messages", Date.now() - since, 3_000);
    await expect(tab.connection).toContainText("Offline.");
    await tab.room("camp").click();
    await expect(tab.texts).toHaveText(["never opened"]);
    await tab.box.evaluate(async (box: HTMLTextAreaElement, texts) => {
      for (const value of texts) {
        Object.assign(box, { value }).dispatchEvent(new InputEvent("input", { bubbles: true }));
        await undefined;
        box.dispatchEvent(new KeyboardEvent("keydown", { key: "Enter", bubbles: true, cancelable: true }));
        await undefined;
      }
    }, queued);
    let kill = await killer(tab.page.context());
    await expect(tab.page.getByRole("img", { name: "Waiting to be sent" })).toHaveCount(100);
    await Promise.all([kill(), cluster.run("cluster", "start", "gateway-1")]);

    // The second kill comes when the gateway has got 40 sends. The browser has seen the response to at most 30.
    tab = await launch();
    let sends = 0;
    await tab.page.addInitScript("delete window.WebTransport");
    await tab.page.routeWebSocket(/stentor/, (page) => {
      const gateway = page.connectToServer();
      page.onMessage((bytes) => {
        if (sends < 40) gateway.send(bytes);
        sends += String(bytes).split("queued ").length - 1;
      });
      gateway.onMessage((bytes) => sends < 30 && page.send(bytes));
    });
    await tab.page.goto(address);
    kill = await killer(tab.page.context());
    await expect.poll(async () => (await stored(cluster, "ida", "camp")).length).toBeGreaterThan(30);
    await kill();

    tab = await launch();
    await tab.page.goto(`${address}#open=camp`);
    await expect(tab.message("queued 100").getByRole("img", { name: "Sent", exact: true })).toBeVisible();
    await expect(tab.page.getByRole("img", { name: "Waiting to be sent" })).toHaveCount(0);
    expect(await stored(cluster, "ida", "camp")).toEqual(["never opened", ...queued]);
    expect(faults.flat()).toEqual([]);
  } finally {
    await Promise.all(contexts.map((context) => context.close()));
  }
});

/** `start` replaces the page's client. `words` are the texts in angle brackets that its cache has. */
function sdkIn(page: Page, token: string) {
  const start = (isOnline: boolean): Promise<void> =>
    page.evaluate(
      async ([path, token, isOnline]) => {
        await globalThis.device?.client.close();
        const sdk = await import(path);
        const source = (): Promise<string> =>
          isOnline ? Promise.resolve(token) : Promise.reject(new Error("offline"));
        const options = {
          url: location.origin,
          token: source,
          identity: sdk.identityOf(token),
          maxBacklog: 20,
          encryption: true,
        };
        globalThis.device = { sdk, client: new sdk.Client({ ...options, offline: sdk.offline() }) };
        await device.client.inbox({});
      },
      ["/stentor-offline.js", token, isOnline] as const,
    );
  const words = async (): Promise<string[]> =>
    [
      ...new Set([...(await dump(page, "/offline")).matchAll(/<([a-z]{3,})>/g)].map(([, word]) => word as string)),
    ].sort();
  const talk = (conversation: string): Promise<unknown[]> =>
    page.evaluate(async (conversation) => {
      const { events } = await device.client.history({ conversation });
      return events.filter(device.sdk.isMessage).map((event) => {
        const { seq, sender, reactions, pinned } = event;
        return { seq: String(seq), sender, text: device.sdk.text(event), reactions: reactions.length, pinned };
      });
    }, conversation);
  return { start, words, talk };
}

test("a device removes what was deleted, erased or left meanwhile, and what vanishes offline", async ({
  cluster,
  connect,
  newBrowser,
}) => {
  const [owner, phone, gone] = await Promise.all([connect("olga"), connect("max"), connect("zelda")]);
  const ids = ["talk", "left", "aging", "busy"];
  for (const conversation of ids)
    await owner.create({ conversation, kind: ConversationKind.GROUP, participants: ["max", "zelda"] });
  const say = async (id: string, word: string): Promise<bigint> => (await owner.send(id, `<${word}>`)).seq;
  const [stays, deleted, own] = [await say("talk", "typo"), await say("talk", "deleted"), await say("talk", "own")];
  await owner.edit({ conversation: "talk", seq: deleted, text: "<edit>" });
  await gone.send("talk", "<erased>");
  const [, , skipped] = await Promise.all([say("left", "left"), say("aging", "aged"), say("busy", "skipped")]);

  const page = await (await newBrowser()).newPage();
  await page.goto(`${cluster.url("gateway-2")}/chat/`);
  const token = await cluster.token("max");
  const { start, words, talk } = sdkIn(page, token);
  await start(true);
  await expect.poll(words).toEqual(["aged", "edit", "erased", "left", "own", "skipped", "typo"]);

  await start(false);
  await Promise.all([
    owner.edit({ conversation: "talk", seq: stays, text: "<stays>" }),
    owner.react({ conversation: "talk", seq: stays, reaction: "👍" }),
    owner.pin({ conversation: "talk", seq: stays }),
    owner.delete({ conversation: "talk", seq: deleted }),
    phone.deleteForMe({ conversation: "talk", seq: own }),
    owner.removeParticipant({ conversation: "left", user: "max" }),
    owner.delete({ conversation: "busy", seq: skipped }),
    ...numbered("more", 30).map((text) => owner.send("busy", text)),
    cluster.run("admin", "erase-user", "zelda"),
  ]);
  await start(true);
  await expect.poll(words).toEqual(["aged", "stays"]);
  // Its event follows the reaction and the pin.
  await say("talk", "last");
  await expect.poll(words).toContain("last");
  await expect.poll(() => dump(page, "/offline")).toContain("more 29");
  await start(false);
  const cached = await talk("talk");
  await start(true);
  await page.evaluate(() => device.client.ready);
  expect(cached).toEqual(await talk("talk"));

  await owner.update({ conversation: "aging", details: { retentionMs: 5_000n } });
  await Promise.all([say("aging", "young"), owner.send("talk", { text: "<vanishes>", vanishAfterMs: 5_000n })]);
  await expect.poll(words, { intervals: [50] }).toEqual(expect.arrayContaining(["vanishes", "young"]));
  await start(false);
  await expect.poll(words).toEqual(["last", "stays"]);
  await page.evaluate(() => device.client.signOut());
  expect(await dump(page, "")).toBe("[[]]");
});

test("an encrypted conversation is read and written offline", async ({ cluster, newBrowser }) => {
  await setPolicy(cluster, "allow");
  const page = await (await newBrowser()).newPage();
  await page.goto(`${cluster.url("gateway-2")}/chat/`);
  const { start, words, talk } = sdkIn(page, await cluster.token("eve"));
  const encryption = { store: new MemoryRowStore() };
  const peer = new Client({ url: cluster.url("gateway-2"), token: await cluster.token("fay"), encryption });
  try {
    await Promise.all([start(true), keysOf(peer).getStatus()]);
    const publish = (path: string): Promise<unknown> =>
      import(path).then(({ keysOf }) => keysOf(device.client).getStatus());
    await page.evaluate(publish, "/stentor-encryption.js");
    const { conversation } = await peer.create({
      kind: ConversationKind.DIRECT,
      participants: ["eve"],
      encrypted: true,
    });
    const { seq } = await peer.send(conversation, "<regret>");
    await peer.send(conversation, "<secret>");
    await peer.delete({ conversation, seq });
    await expect.poll(words).toEqual(["secret"]);
    await start(false);
    expect(await talk(conversation)).toMatchObject([{ text: "" }, { sender: "fay", text: "<secret>" }]);
    await page.evaluate((id) => void device.client.send(id, "reply").catch(() => {}), conversation);
    await expect.poll(() => page.evaluate(() => device.client.pending.length)).toBe(1);
    await start(true);
    await expect.poll(async () => (await textsOf(peer, conversation)).slice(-2)).toEqual(["<secret>", "reply"]);
  } finally {
    await peer.close();
  }
});
