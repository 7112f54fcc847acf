// Bots on python-telegram-bot and grammY serve a user in the chat, and lose no update with a gateway.

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { loadavg } from "node:os";
import { join } from "node:path";
import { expect } from "@playwright/test";
import { BotWorld, until } from "./support/bot-world.js";
import { FIGURES, numbered, type Tab, test } from "./support/chat.js";
import type { Cluster } from "./support/cluster.js";
import { ROOT } from "./support/docs.js";
import { listen } from "./support/loopback.js";
import { drawn, loaded, pick } from "./support/media.js";
import { LIBRARIES, type Running, scopes, telegram } from "./support/telegram/bots.js";

const SCRIPT = readFileSync(join(ROOT, "node_modules/@twa-dev/sdk/dist/telegram-web-apps.js"), "utf8");
const APP = `<!doctype html><html lang="en"><meta charset="utf-8"><title>Colours</title><script>${SCRIPT}</script>
<button onclick="Telegram.WebApp.sendData('red for ' + Telegram.WebApp.initDataUnsafe.user.username)">Red</button>
<script>Telegram.WebApp.ready()</script>`;

let world: BotWorld;
const running: Pick<Running, "stop">[] = [];
test.use({ size: { gateways: 2 } });

test.beforeEach(({ cluster }) => {
  world = new BotWorld(cluster);
});
test.afterEach(async () => {
  for (const program of running.splice(0).reverse()) await program.stop();
  world.stop();
});

async function pay(tab: Tab): Promise<void> {
  const invoice = tab.page.getByRole("group", { name: /^Invoice/ });
  const [popup] = await Promise.all([
    tab.page.context().waitForEvent("page"),
    invoice.getByRole("button", { name: /^Pay .*4\.50/ }).click(),
  ]);
  await popup.getByRole("button", { name: "Pay" }).click();
  await expect(invoice.getByRole("status")).toContainText("Paid");
  await popup.close();
}

for (const [library, start] of Object.entries(LIBRARIES)) {
  test(`a bot on ${library}: echo, inline keyboard, photo, poll, payment and web app`, async ({ cluster, visit }) => {
    const [user, bot] = [`ann_${library.length}`, `tea_${library.length}`];
    const app = await world.serve((_, response) => response.writeHead(200, { "content-type": "text/html" }).end(APP));
    const { token } = await world.bot(bot, { origins: [app], scopes: scopes("SEND", "RECEIVE", "FILES", "PAYMENTS") });
    await world.exampleProvider();
    running.push(await start({ gateway: cluster.url(), token, app }));
    const tab = await visit(user, { more: `with=${bot}` });
    const says = (words: string) => expect(tab.message(words)).toBeVisible();

    await tab.say("🌈 1 < 2 & <img src=x>");
    await expect(tab.message("Echo: 🌈 1 < 2 & <img src=x>").locator(".text :is(b, strong)")).toHaveText("Echo:");
    await tab.say("/about");
    await says(`${user} is a member of a private chat`);

    await tab.box.fill("/me");
    await expect(tab.page.getByRole("listbox", { name: "Commands" })).toContainText("Choose a tea");
    await tab.say("/menu ");
    await tab.button("Black").click();
    await expect(tab.page.getByText("Noted")).toBeVisible();
    await says("You chose black");
    await expect(tab.button("Green")).toBeHidden();

    await pick(tab, await drawn(tab.page, "tower.jpg", 320, 200));
    await tab.say("A photo");
    await loaded(tab.message("320 by 200"));

    await tab.say("/poll");
    await tab.button("no 0 votes").click();
    await says("Vote 1");

    await tab.say("/buy");
    await pay(tab);
    await says("Got 450 EUR for order-1");

    await tab.say("/app");
    await tab.button("Colours").click();
    await tab.page.frameLocator("iframe:not([inert])").getByRole("button", { name: "Red" }).click();
    await says(`Colours: red for ${user}`);
    await expect(tab.button("Colours")).toBeHidden();
  });
}

/** A load balancer that prefers the first gateway. */
async function balancer(cluster: Cluster): Promise<string> {
  const [first, second] = ["gateway-1", "gateway-2"].map((name) => Number(new URL(cluster.url(name)).port));
  const open = async (port = 0) => {
    const socket = connect(port, "127.0.0.1");
    return once(socket, "connect").then(() => socket);
  };
  const server = createServer(async (client) => {
    client.on("error", () => {});
    const gateway = await open(first).catch(() => open(second));
    gateway.on("error", () => {}).on("close", () => client.destroy());
    client.on("close", () => gateway.destroy());
    client.pipe(gateway).pipe(client);
  });
  running.push({ stop: async () => server.close() });
  return `http://127.0.0.1:${await listen(server)}`;
}

test("both bots get each update once and in order while their gateway is killed", async ({ cluster }) => {
  const [gateway, sent] = [await balancer(cluster), numbered("ping", 40)];
  const bots = await Promise.all(
    Object.values(LIBRARIES).map(async (start, at) => {
      const { token } = await world.bot(`all_${at}`, { scopes: scopes("SEND", "RECEIVE", "READ_ALL") });
      return start({ gateway, token, app: "" });
    }),
  );
  running.push(...bots);
  world.gateway = "gateway-2";
  const kim = await world.user("kim");
  await world.group(kim, "busy", "all_0", "all_1");
  for (const [at, text] of sent.entries()) {
    if (at === 10) await until(() => bots.every(({ texts }) => texts.length > 0)).toBe(true);
    if (at === 20) cluster.signal("gateway-1", "SIGKILL");
    expect(await kim("Messages/Send", { conversation: "busy", text })).toHaveProperty("seq");
  }
  for (const { texts } of bots) await until(() => texts).toEqual(sent);
  for (const bot of running.splice(1)) await bot.stop();
  await cluster.run("cluster", "start", "gateway-1");
});

test("figures: the time that the Bot API adds to a send", async ({ cluster }) => {
  test.skip(!FIGURES, "it takes minutes, and needs an idle machine");
  test.setTimeout(600_000);
  const [{ token, call }, lee] = [await world.bot("timer"), await world.user("lee")];
  const bot = telegram(cluster.url(), token);
  await lee("Conversations/Create", { kind: "CONVERSATION_KIND_DIRECT", participants: ["timer"] });
  await world.group(lee, "timed", "timer");
  // The last case is a bot that sends seldom.
  const cases = [
    ["direct/lee/timer", 300, 40],
    ["timed", 300, 40],
    ["timed", 15, 2_000],
  ] as const;
  for (const [conversation, rounds, pauseMs] of cases) {
    const chat_id = (await world.admin("Admin/GetBotAddress", { user: "timer", conversation })).telegramChatId;
    const sends = [
      async () => (await call("Messages/Send", { conversation, text: "Hello there" })).seq,
      async () => (await bot("sendMessage", { chat_id, text: "Hello <b>there</b>", parse_mode: "HTML" })).message_id,
    ];
    const times: number[][] = [[], []];
    for (let round = 0; round < rounds * 2; round++) {
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
      const began = performance.now();
      const seq = await sends[round % 2]?.();
      times[round % 2]?.push(performance.now() - began);
      expect(seq).toBeTruthy();
    }
    const at = (share: number) => times.map((all) => all.sort((a, b) => a - b)[Math.floor(rounds * share)] ?? 0);
    const [[native = 0, translated = 0], high] = [at(0.5), at(0.95)];
    const shown = [native, translated, ...high].map((ms) => ms.toFixed(2));
    console.log(`figure: ${conversation}, every ${pauseMs} ms: native and Bot API, median and p95: ${shown} ms`);
    console.log(`figure: load average: ${loadavg()[0]?.toFixed(1)}`);
    expect.soft(translated - native).toBeLessThan(5);
  }
});
