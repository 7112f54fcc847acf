// The chat while gateways die, networks vanish and tabs close: no gap, no double, the order kept.

import { expect } from "@playwright/test";
import { Client, text } from "../../clients/web/src/node.js";
import { FIGURES, figure, numbered, stored, Tab, test } from "./support/chat.js";
import type { Cluster } from "./support/cluster.js";

/** Browsers that have only the one transport. */
const ONLY = {
  WebTransport: "window.WebSocket = class { constructor() { throw new Error('blocked'); } }",
  WebSocket: "delete window.WebTransport",
};

const STORED_SENDS = `import("/stentor.js").then(async ({ IndexedDbStore }) => {
  const [{ name }] = (await indexedDB.databases()).sort((a, b) => a.name.length - b.name.length);
  return [...(await new IndexedDbStore(name).load()).keys()].filter((key) => key.startsWith("send/")).length;
})`;

/** A frozen gateway is a network that swallows everything. */
async function whileFrozen(cluster: Cluster, gateway: string, work: () => Promise<void>): Promise<void> {
  cluster.signal(gateway, "SIGSTOP");
  await work().finally(() => cluster.signal(gateway, "SIGCONT"));
}

async function expectAll(cluster: Cluster, users: string[], tabs: Tab[], ...written: string[][]): Promise<void> {
  for (const tab of tabs) await expect(tab.list.locator("article[data-seq]")).toHaveCount(written.flat().length);
  const all = await stored(cluster, users[0] as string, `direct/${users.join("/")}`);
  for (const texts of written) expect(all.filter((text) => texts.includes(text))).toEqual(texts);
  for (const tab of tabs) await expect(tab.texts).toHaveText(all);
}

/** Stops all scripts of a tab, and returns what lets them go on. */
async function freeze({ page }: Tab): Promise<() => Promise<unknown>> {
  const debug = await page.context().newCDPSession(page);
  await debug.send("Debugger.enable");
  const paused = new Promise((resolve) => debug.once("Debugger.paused", resolve));
  // `Debugger.pause` would wait until the page runs a statement of its own.
  const statement = debug.send("Runtime.evaluate", { expression: "debugger" });
  await paused;
  return () => Promise.all([debug.send("Debugger.resume"), statement]);
}

async function another(tab: Tab): Promise<Tab> {
  const next = await Tab.open(tab.page.context(), tab.page.url());
  await expect(next.box).toBeVisible();
  return next;
}

test.use({ size: { gateways: 2 } });

test.beforeEach(async ({ cluster }) => {
  // A gateway tells a device of the others when it connects.
  const known = async (): Promise<unknown[]> => (await (await fetch(`${cluster.url()}/gateways`)).json()).gateways;
  await expect.poll(known).toHaveLength(2);
});

for (const [transport, script] of Object.entries(ONLY)) {
  for (const end of ["kill", "stop"]) {
    test(`the talk goes on over ${transport} after "cluster ${end}" of the gateway`, async ({ cluster, visit }) => {
      const users = [`a-${end}-${transport}`, `b-${end}-${transport}`] as const;
      const a = await visit(users[0], { more: `with=${users[1]}`, script });
      const b = await visit(users[1], { more: `with=${users[0]}`, script, gateway: "gateway-2" });
      expect(await a.route()).toBe(`gateway-1 by ${transport}`);
      const [asked, answered] = [numbered("ping", 12), numbered("pong", 12)];
      let [ended, since] = [Promise.resolve(""), 0];
      for (const [at, words] of asked.entries()) {
        if (at === 4) [ended, since] = [cluster.run("cluster", end, "gateway-1"), Date.now()];
        if (at === 11) await ended;
        await Promise.all([a.say(words), b.say(answered[at] as string)]);
      }
      await expectAll(cluster, [...users], [a, b], asked, answered);
      if (end === "kill") figure(`from a kill until all has arrived, ${transport}`, Date.now() - since, 10_000);
      expect(await a.route()).toBe(`gateway-2 by ${transport}`);
      await cluster.run("cluster", "start", "gateway-1");
    });
  }
}

test("offline and back", async ({ cluster, visit }) => {
  const [sam, tom] = [
    await visit("sam", { more: "with=tom" }),
    await visit("tom", { more: "with=sam", gateway: "gateway-2" }),
  ];
  await sam.say("before");
  await expect(tom.texts).toHaveText(["before"]);
  const [queued, missed] = [numbered("queued", 5), numbered("missed", 5)];
  await whileFrozen(cluster, "gateway-1", async () => {
    await sam.page.context().setOffline(true);
    const until = Date.now() + (FIGURES ? 60_000 : 0);
    for (const words of queued) await sam.say(words);
    for (const words of missed) await tom.say(words);
    await tom.act("before", "🎉");
    await expect(sam.connection).toContainText("Reconnecting");
    await expect.poll(Date.now, { timeout: 70_000 }).toBeGreaterThan(until);
    await expect(sam.page.getByRole("img", { name: "Waiting to be sent" })).toHaveCount(5);
    await expect(sam.texts).toHaveText(["before", ...queued]);
  });
  const since = Date.now();
  await sam.page.context().setOffline(false);
  await expectAll(cluster, ["sam", "tom"], [sam, tom], ["before", ...queued], missed);
  figure("from online until all has arrived", Date.now() - since, 5_000);
  await expect(sam.button("🎉 1")).toBeVisible();
  await expect(sam.connection).toBeEmpty();
});

test("a page that has missed too much to stream it catches up by history", async ({ cluster, visit }) => {
  const [zed, id] = [await visit("zed", { more: "with=zoe" }), "direct/zed/zoe"];
  await zed.say("regret");
  const seq = await zed.list.locator("article[data-seq]").getAttribute("data-seq");
  await zed.act("regret", "Pin");
  await expect(zed.button("Pinned: regret")).toBeVisible();
  const zoe = new Client({ url: cluster.url("gateway-2"), token: await cluster.token("zoe") });
  const phone = new Client({ url: cluster.url("gateway-2"), token: await cluster.token("zed", "phone") });
  await whileFrozen(cluster, "gateway-1", async () => {
    await zed.page.context().setOffline(true);
    await expect(zed.connection).toContainText("Reconnecting");
    await phone.delete({ conversation: id, seq: BigInt(seq ?? 0) });
    await Promise.all(numbered("missed", 120).map((words) => zoe.send(id, words)));
  }).finally(() => Promise.all([zoe.close(), phone.close()]));
  await zed.page.context().setOffline(false);
  await expect(zed.message("missed 120")).toBeInViewport();
  const fromTop = (): Promise<string[]> =>
    zed.list.evaluate((list) => list.scrollTo(0, 0)).then(() => zed.texts.allTextContents());
  await expect.poll(fromTop).toEqual(["This message was deleted", ...numbered("missed", 120)]);
  await expect(zed.page.locator("body")).not.toContainText("regret");
});

test("a page that closes without its answers sends each message once when it is opened again", async ({
  cluster,
  newBrowser,
}) => {
  const context = await newBrowser();
  await context.addInitScript(ONLY.WebSocket);
  const passes = { up: true, down: true };
  await context.routeWebSocket(/stentor/, (page) => {
    const gateway = page.connectToServer();
    page.onMessage((bytes) => passes.up && gateway.send(bytes));
    gateway.onMessage((bytes) => passes.down && page.send(bytes));
  });
  const una = await Tab.open(context, `${cluster.url()}/chat/#token=${await cluster.token("una")}&with=vic`);
  await una.say("answered");
  await expect(una.page.getByRole("img", { name: "Sent", exact: true })).toBeVisible();
  passes.down = false;
  await una.say("accepted");
  await expect.poll(() => stored(cluster, "una", "direct/una/vic")).toContain("accepted");
  passes.up = false;
  await una.say("never left");
  await expect(una.page.getByRole("img", { name: "Waiting to be sent" })).toHaveCount(2);
  await expect.poll(() => una.page.evaluate(STORED_SENDS)).toBe(2);
  await una.page.close();
  passes.up = passes.down = true;
  await expectAll(cluster, ["una", "vic"], [await another(una)], ["answered", "accepted", "never left"]);
});

test("tabs are one device, also when the one with the connection closes or freezes", async ({ cluster, visit }) => {
  const session = async (): Promise<string[]> => {
    const answer = await cluster.post("Users/ListDevices", {}, await cluster.token("wes"));
    return (await answer.json()).devices.map((device: { sessionNo: string }) => device.sessionNo);
  };
  const first = await visit("wes", { more: "with=xia" });
  await first.say("one");
  await expect(first.room("xia")).toContainText("one");
  const [second, third] = [await another(first), await another(first)];
  await third.say("two");
  await expect(first.texts).toHaveText(["one", "two"]);
  expect(await session()).toEqual(["1"]);

  await Promise.all([first.page.close(), third.say("three")]);
  await expect(second.list.locator("article[data-seq]")).toHaveCount(3);
  const thaw = await freeze(second);
  await third.say("four");
  await cluster.send("xia", "direct/wes/xia", ["meanwhile"]);
  await expect(third.list.locator("article[data-seq]")).toHaveCount(5);
  await thaw();
  await second.say("five");
  await expectAll(cluster, ["wes", "xia"], [second, third], ["one", "two", "three", "four", "five"], ["meanwhile"]);

  await visit("wes");
  for (const tab of [second, third]) await expect(tab.connection).toContainText("another browser");
  await third.page.getByRole("button", { name: "Settings" }).click();
  await third.button("Sign out").click();
  await expect(third.button("Sign in")).toBeVisible();
});

test("the WebSocket steps in where WebTransport hangs", async ({ visit }) => {
  const script = "window.WebTransport = class { ready = new Promise(() => {}); closed = this.ready; close() {} }";
  expect(await (await visit("yan", { script })).route()).toBe("gateway-1 by WebSocket");
});

test("a page that has slept through the end of its gateway goes on", async ({ cluster, visit }) => {
  const rip = await visit("rip", { more: "with=win" });
  await rip.say("good night");
  await expect(rip.room("win")).toContainText("good night");
  const wake = await freeze(rip);
  for (const verb of ["kill", "start"]) await cluster.run("cluster", verb, "gateway-1");
  await cluster.send("win", "direct/rip/win", ["asleep?"]);
  await wake();
  await rip.say("good morning");
  await expectAll(cluster, ["rip", "win"], [rip], ["good night", "asleep?", "good morning"]);
});

test("a client whose token ends goes on with a fresh one", async ({ cluster }) => {
  const client = new Client({ url: cluster.url(), token: () => cluster.token("abe") });
  const [states, got] = [[] as string[], [] as string[]];
  client.on("status", ({ state }) => states.push(state));
  client.on("message", (event) => got.push(text(event)));
  const conversation = await client.direct("bea");
  await client.send(conversation, "before");
  await cluster.run("admin", "revoke", "--user=abe");
  await expect.poll(() => states).toContain("offline");
  await client.send(conversation, "after");
  await expect.poll(() => got).toEqual(["before", "after"]);
  await client.close();
});

test("a client in the background leaves a hung gateway", async ({ cluster }) => {
  const client = new Client({ url: cluster.url(), token: await cluster.token("hal") });
  const conversation = await client.direct("ida");
  await client.send(conversation, "before");
  await whileFrozen(cluster, "gateway-1", async () => {
    const since = Date.now();
    await client.send(conversation, "after");
    expect(Date.now() - since).toBeLessThan(14_000);
    figure("from a hang until a send in the background returns", Date.now() - since, 10_000);
  }).finally(() => client.close());
});
