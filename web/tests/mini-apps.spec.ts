// Mini-apps in the chat: Telegram's own script in a frame, what such a frame cannot reach, and the example bots.

import { createHmac } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type Frame } from "@playwright/test";
import { BotWorld, type Caller, until } from "./support/bot-world.js";
import { type Tab, test } from "./support/chat.js";
import { ROOT } from "./support/docs.js";
import { expectAccessible, PHONE, screenshot } from "./support/pages.js";

const SCRIPT = readFileSync(join(ROOT, "node_modules/@twa-dev/sdk/dist/telegram-web-apps.js"), "utf8");
const PAGE = `<!doctype html><html lang="en"><meta charset="utf-8"><title>App</title><button>Here</button>
<script>${SCRIPT}</script><script>
  const app = Telegram.WebApp, heard = [];
  addEventListener("message", ({ data }) => heard.push(data));
  app.ready();
</script>`;

let world: BotWorld;
test.use({ size: { gateways: 2 } });

test.beforeEach(({ cluster }) => {
  world = new BotWorld(cluster);
});
test.afterEach(() => world.stop());

const servePage = () =>
  world.serve((_, response) => response.writeHead(200, { "content-type": "text/html" }).end(PAGE));

/** Sends a message with a button for each app, and returns its seq. */
async function offer(bot: Caller, conversation: string, apps: Record<string, string>): Promise<string> {
  const rows = [Object.entries(apps).map(([text, app]) => ({ text, app }))];
  const fields = { "stentor.buttons": JSON.stringify({ rows }) };
  const sent = await bot("Messages/Send", { conversation, text: "Apps", fields });
  expect(sent).toHaveProperty("seq");
  return sent.seq;
}

async function open(tab: Tab, title: string): Promise<Frame> {
  await tab.button(title).last().click();
  const element = tab.page.getByRole("dialog", { name: title }).locator("iframe:not([inert])");
  return (await (await element.elementHandle())?.contentFrame()) as Frame;
}

/** The check that Telegram documents for a bot's server. */
function isSigned(launchData: string, token: string): boolean {
  const fields = new URLSearchParams(launchData);
  const lines = [...fields].filter(([name]) => name !== "hash").map(([name, value]) => `${name}=${value}`);
  const key = createHmac("sha256", "WebAppData").update(token).digest();
  return createHmac("sha256", key).update(lines.sort().join("\n")).digest("hex") === fields.get("hash");
}

async function results(bot: Caller): Promise<object[]> {
  const { updates = [] } = await bot("Bots/GetUpdates");
  return updates.filter(({ kind }: { kind: string }) => kind === "BOT_UPDATE_KIND_MINI_APP");
}

test("an app on Telegram's script gets signed data, buttons and colours, and sends one result", async ({ visit }) => {
  const [origin, ann, name] = [await servePage(), await world.user("ann"), 'Ann + "🌈" &=%20/'];
  const { token, call } = await world.bot("order", { origins: [origin] });
  await Promise.all([ann("Users/UpdateProfile", { profile: { name } }), world.group(ann, "cafe", "order")]);
  await offer(call, "cafe", { Menu: `${origin}/#/cart` });
  const tab = await visit("ann", { more: "open=cafe" });
  const [app, dialog] = [await open(tab, "Menu"), tab.page.getByRole("dialog", { name: "Menu" })];
  await expect(dialog).toContainText(new URL(origin).host);

  const data = await app.evaluate<string>("app.initData");
  expect([data, data.replace("=cafe", "=other")].map((it) => isSigned(it, token))).toEqual([true, false]);
  const user = { first_name: name, username: "ann", language_code: "en" };
  expect(await app.evaluate("app.initDataUnsafe")).toMatchObject({ user, user_id: "ann", conversation: "cafe" });
  expect(app.url()).toContain("/#/cart?");
  expect(await app.evaluate("[app.colorScheme, app.themeParams.bg_color]")).toEqual(["light", "#ffffff"]);
  await tab.page.emulateMedia({ colorScheme: "dark" });
  await until(() => app.evaluate("app.colorScheme")).toBe("dark");
  await tab.page.setViewportSize(PHONE);
  await until(() => app.evaluate("innerWidth + ' ' + (app.viewportStableHeight - innerHeight)")).toBe("390 0");

  await app.evaluate(`app.enableClosingConfirmation();
    app.BackButton.show().onClick(() => app.showConfirm("<b>Sure?</b>", (yes) => app.MainButton.setText("Is " + yes)));
    app.MainButton.show().onClick(() => { app.sendData("two teas"); app.sendData("more"); app.close(); });
    document.querySelector("button").onclick = () => app.openLink(location.origin + "/help"); 0`);
  const [popup] = await Promise.all([tab.page.context().waitForEvent("page"), app.getByRole("button").click()]);
  await popup.waitForURL(`${origin}/help`);
  expect(await popup.evaluate("[opener, document.referrer]")).toEqual([null, ""]);
  await popup.close();
  await dialog.getByRole("button", { name: "Back" }).click();
  await dialog.getByRole("alertdialog", { name: "<b>Sure?</b>" }).getByRole("button", { name: "OK" }).click();
  await dialog.getByRole("button", { name: "Close", exact: true }).click();
  await expectAccessible(tab.page);
  await dialog.getByRole("button", { name: "Cancel" }).press("Enter");
  await tab.button("Is true").click();
  await expect(dialog).toBeHidden();
  await expect(tab.button("Menu")).toBeFocused();
  expect(await results(call)).toMatchObject([{ user: "ann", conversation: "cafe", button: "Menu", data: "two teas" }]);
});

/** What a frame gets when it tries each of these, as `ok` or the name of the error. */
const ATTEMPTS = `Promise.all([
  () => parent.localStorage.length,
  () => parent.sessionStorage.length,
  () => parent.indexedDB,
  () => parent.document.body,
  () => parent.location.hash,
  () => frameElement.removeAttribute("sandbox"),
  () => (top.location = location.origin),
  () => navigator.mediaDevices.getUserMedia({ audio: true }),
].map(async (attempt) => { try { await attempt(); return "ok"; } catch (error) { return error.name; } }))`;
const RESULT = JSON.stringify(JSON.stringify({ eventType: "web_app_data_send", eventData: { data: "forged" } }));

test("a mini-app reaches neither the chat's storage nor another conversation", async ({ visit, cluster }) => {
  const [origin, foreign, bea] = await Promise.all([servePage(), servePage(), world.user("bea")]);
  const { call } = await world.bot("nosy", { origins: [origin] });
  await Promise.all([world.group(bea, "open", "nosy"), world.group(bea, "closed", "cid")]);
  await bea("Messages/Send", { conversation: "closed", text: "confidential" });
  await offer(call, "open", { Nosy: origin });
  const tab = await visit("bea", { more: "open=open" });
  await tab.page.context().grantPermissions(["microphone"]);
  const app = await open(tab, "Nosy");

  // The click gives the frame the most that a user can give it.
  await app.getByRole("button").click();
  const refused = [...Array(5).fill("SecurityError"), "TypeError", "SecurityError", "NotAllowedError"];
  expect(await app.evaluate(ATTEMPTS)).toEqual(refused);
  expect(await tab.page.evaluate("JSON.stringify([localStorage, sessionStorage])")).toContain("eyJ");
  const own = "[location.href, document.referrer, document.cookie, name, localStorage, sessionStorage, heard, bases]";
  const known = await app.evaluate<string>(`indexedDB.databases().then((bases) => JSON.stringify(${own}))`);
  expect(known).toContain("bea");
  expect(known).not.toMatch(/eyJ|closed|confidential|stentor/);

  // Launch data is no credential, and the app's bot is not in the other conversation.
  const data = await app.evaluate<string>("app.initData");
  for (const token of [data, `${new URLSearchParams(data).get("hash")}`]) {
    expect(await world.caller(token)("Messages/History", { conversation: "closed" })).toEqual({
      reason: "UNAUTHENTICATED",
    });
  }
  expect(await call("Messages/History", { conversation: "closed" })).toEqual({ reason: "MISSING_SCOPE" });

  // Neither another frame of the app's origin nor the app's frame at another origin is heard.
  await tab.page.evaluate(`forged = 0; addEventListener("message", ({ data }) => data === ${RESULT} && forged++)`);
  await app.evaluate(`document.body.appendChild(document.createElement("iframe")).contentWindow.eval(
    ${JSON.stringify(`top.postMessage(${RESULT}, "*")`)})`);
  await app.goto(foreign);
  await app.evaluate(`parent.postMessage(${RESULT}, "*")`);
  await until(() => tab.page.evaluate("forged")).toBe(2);
  await app.goto(origin);
  await app.evaluate(`Telegram.WebView.postEvent("web_app_data_send", false, { data: "own", conversation: "closed" })`);
  await until(() => results(call)).toMatchObject([{ conversation: "open", data: "own" }]);

  // An admin's mistake does not give an app the chat's origin.
  await world.update(call, { user: "nosy", origins: [cluster.url()] });
  await offer(call, "open", { Chat: `${cluster.url()}/chat/` });
  await tab.button("Chat").click();
  await expect(
    tab.page.getByRole("alertdialog", { name: "This bot may not open apps from this address." }),
  ).toBeVisible();
  expect(tab.page.frames()).toHaveLength(1);
});

test("a launch and a result need a button that the user sees, and an allowed origin", async ({ cluster }) => {
  const [url, other, dee, eve] = await Promise.all([servePage(), servePage(), world.user("dee"), world.user("eve")]);
  const gateway = cluster.url("gateway-2");
  const { call } = await world.bot("strict", { origins: [url, gateway] });
  await world.group(dee, "rules", "strict");
  const button = { conversation: "rules", seq: await offer(call, "rules", { url, other, gateway }), url };
  const both = async (caller: Caller, change: object): Promise<unknown[]> => {
    const launch = await caller("Bots/LaunchMiniApp", { ...button, ...change });
    const result = await caller("Bots/SendMiniAppResult", { ...button, data: "1", clientId: "once", ...change });
    return [...new Set([launch.reason, result.reason])];
  };
  expect([await both(dee, {}), await both(dee, {})]).toEqual([[undefined], [undefined]]);
  expect(await results(call)).toHaveLength(1);
  expect(await both(dee, { url: `${url}/else` })).toEqual(["UNKNOWN_BUTTON"]);
  expect(await both(dee, { url: other })).toEqual(["ORIGIN_DENIED"]);
  expect(await both(dee, { url: gateway })).toEqual(["ORIGIN_DENIED"]);
  expect(await both(dee, { seq: await offer(dee, "rules", { url }) })).toEqual(["UNKNOWN_BOT"]);
  expect(await dee("Bots/LaunchMiniApp", { ...button, language: "en\nuser_id=eve" })).toEqual({ reason: "MALFORMED" });
  expect(await dee("Bots/SendMiniAppResult", { ...button, data: "x".repeat(4097) })).toEqual({
    reason: "BODY_TOO_LARGE",
  });
  expect(await both(eve, {})).toEqual(["NOT_A_PARTICIPANT"]);
  await dee("Conversations/AddParticipant", { conversation: "rules", user: "eve" });
  expect(await both(eve, {}), "a late joiner").toEqual(["UNKNOWN_EVENT"]);
  await call("Messages/Delete", { conversation: "rules", seq: button.seq });
  expect(await both(dee, {})).toEqual(["UNKNOWN_EVENT"]);
  button.seq = await offer(call, "rules", { url });
  await dee("Conversations/Restrict", { conversation: "rules", user: "eve", restriction: "RESTRICTION_MUTE" });
  expect(await both(eve, {})).toEqual(["MUTED"]);
  await dee("Conversations/RemoveParticipant", { conversation: "rules", user: "strict" });
  expect(await both(dee, {})).toEqual(["UNKNOWN_BOT"]);
});

test("the example bots serve a user", async ({ visit }) => {
  const [helper, game, fay] = await Promise.all([world.bot("helper"), world.bot("game"), world.user("fay")]);
  const [ready] = await Promise.all([world.example("game", game.token), world.example("commands", helper.token)]);
  const origin = ready.replace("ready at ", "");
  await Promise.all([
    world.update(game.call, { user: "game", origins: [origin] }),
    world.group(fay, "fun", "game", "helper"),
  ]);
  const tab = await visit("fay", { more: "open=fun" });

  await tab.say("/tea@helper");
  await tab.button("Mint").click();
  await expect(tab.page.getByText("Mint tea is on its way.")).toBeVisible();
  await tab.say("/whoami@helper");
  await expect(tab.list.locator(".private", { hasText: "You are fay." })).toBeVisible();
  await tab.say("/story@helper");
  await expect(tab.list.locator("article:not(.streaming)", { hasText: "fifty men." })).toBeVisible();
  await expect(tab.list.getByText("Stentor was")).toHaveCount(1);

  await tab.say("/play@game");
  const app = await open(tab, "Play");
  await expect(app.getByRole("status")).toHaveText("Hello, fay. No record yet.");
  await screenshot(tab.page, "mini-app");
  for (let caught = 0; caught < 5; caught++) await app.getByRole("button", { name: "Dot" }).click();
  await tab.button("Send my time").click();
  await expect(tab.texts.last()).toHaveText(/^fay took (\d+) ms. The record is \1 ms.$/);
  const forged = { method: "POST", headers: { "launch-data": "auth_date=9999999999&conversation=fun&hash=00" } };
  expect((await fetch(`${origin}/record`, forged)).status).toBe(403);
});
