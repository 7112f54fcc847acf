// Encryption in the chat: the option, approval of devices, the recovery key, safety numbers and warnings.

import { expect, type Locator, type Page } from "@playwright/test";
import { kept, signOut } from "./support/account.js";
import { Tab, test } from "./support/chat.js";
import { expectAccessible, PHONE, screenshot } from "./support/pages.js";

/** A camera that shows what `window.filmed` draws: the path of a QR code and its size. */
const CAMERA = `if (navigator.mediaDevices) navigator.mediaDevices.getUserMedia = async () => {
  const [canvas, [path, size]] = [document.createElement("canvas"), window.filmed];
  canvas.width = canvas.height = size * 8;
  const pen = canvas.getContext("2d");
  pen.scale(8, 8);
  setInterval(() => {
    pen.fillStyle = "white";
    pen.fillRect(0, 0, size, size);
    pen.fillStyle = "black";
    pen.fill(new Path2D(path));
  }, 50);
  return (window.stream = canvas.captureStream());
};`;

/** Nothing leaves the page any more. Playwright's offline mode does not reach WebTransport. */
const CUT = `{
  WritableStreamDefaultWriter.prototype.write = () => Promise.reject(new Error("cut"));
  WebSocket.prototype.send = function () { this.close(); };
}`;

const COUNT_PERSIST = `if (navigator.storage) navigator.storage.persist = async () => (window.persists = (window.persists ?? 0) + 1);`;

const dialog = ({ page }: Tab, name: string): Locator => page.getByRole("dialog", { name, exact: true });
const offer = ({ page }: Tab): Locator => page.getByRole("region", { name: "Keep your messages" });
const warnings = ({ page }: Tab): Locator => page.getByRole("status", { name: "Encryption warnings" });

/** Opens the settings of encryption. */
async function openKeys(tab: Tab): Promise<Locator> {
  await tab.page.getByRole("button", { name: "Settings" }).click();
  await tab.button("Encryption").click();
  return dialog(tab, "Encryption");
}

async function closeDialogs({ page }: Tab): Promise<void> {
  await page.evaluate(`document.querySelectorAll("dialog").forEach((dialog) => dialog.close())`);
  await expect(page.getByRole("dialog")).toHaveCount(0);
}

async function awaitKeys(tab: Tab): Promise<void> {
  await expect(await openKeys(tab)).toContainText("This device is approved.");
  await closeDialogs(tab);
}

/** Holds the QR code on one screen before the camera of another. */
async function scan(scanner: Tab, shown: Page): Promise<void> {
  const code = shown.getByRole("img", { name: "QR code" });
  await expect(code.locator("path")).toHaveAttribute("d", /M/);
  const filmed = [await code.locator("path").getAttribute("d"), (await code.getAttribute("viewBox"))?.split(" ")[2]];
  await scanner.page.evaluate(`window.filmed = ${JSON.stringify(filmed)}`);
  await scanner.button("Scan QR code").click();
}

async function openSafetyNumber(tab: Tab, user: string): Promise<Locator> {
  await tab.button("Details").click();
  await tab.page.locator("summary", { hasText: "End-to-end encrypted" }).click();
  await tab.page.getByRole("list", { name: "Who can read" }).getByRole("button", { name: user }).click();
  return dialog(tab, "Safety number").getByRole("status", { name: "Safety number" });
}

test.beforeEach(({ cluster }) => cluster.run("admin", "config", "set", "encryption.mode=allow"));

test("new devices are approved by QR code and by the recovery key", async ({ cluster, visit, newBrowser }) => {
  const device = async (name: string, options = {}): Promise<Tab> => {
    const page = await (await newBrowser({ colorScheme: "light", ...options })).newPage();
    await page.goto(`${cluster.url()}/chat/#token=${await cluster.token("ann", name)}`);
    return new Tab(page);
  };
  const ann = await visit("ann", { script: CAMERA, colorScheme: "light" });
  await awaitKeys(ann);
  await expect(offer(ann)).toHaveCount(0);
  await ann.button("New conversation").click();
  await ann.button("Group").click();
  await ann.page.getByLabel("Title").fill("Diary");
  await ann.page.getByLabel("Encrypt end to end").check();
  await expect(ann.page.getByRole("dialog").getByRole("checkbox")).toHaveCount(1);
  await ann.button("Create").click();
  await expect(ann.room("Diary").getByRole("img", { name: "End-to-end encrypted" })).toBeVisible();
  await ann.say("Written before the phone");
  await expect(offer(ann)).toBeVisible();
  await expect(ann.message("Written before the phone")).toHaveAttribute("data-seq", /\d/);
  await expect(ann.button("Make the next message vanish")).toBeVisible();
  await expect(ann.button("Send later or with a timer")).toHaveCount(0);

  const phone = await device("phone", { viewport: PHONE });
  await expect(phone.button("Approve this device to read encrypted messages")).toBeVisible();
  await phone.room("Diary").click();
  await expect(phone.texts).toHaveText(["Approve this device to read this message."]);
  await expect(phone.box).toHaveCount(0);
  await phone.button("Approve this device").click();
  await expect(phone.page.getByLabel("Approval code")).toHaveText(/^(\w{4}-){6}\w\w$/);
  await expectAccessible(phone.page);

  const keys = await openKeys(ann);
  await keys.getByLabel("Code of a new device").fill("0000-0000-0000-0000-0000-0000-00");
  await ann.button("Approve").click();
  await expect(keys.getByRole("alert")).toHaveText("None of your devices shows this code.");
  await scan(ann, phone.page);
  await expect(keys.getByLabel("Code of a new device")).toHaveValue(
    await phone.page.getByLabel("Approval code").innerText(),
  );
  await expect.poll(() => ann.page.evaluate("stream.active")).toBe(false);
  await ann.button("Approve").click();
  await expect(dialog(phone, "Encryption")).toContainText("This device is approved.");
  await closeDialogs(phone);
  await expect(phone.texts).toHaveText(["Written before the phone"]);
  await phone.say("From the phone");
  await expect(ann.page.locator("article .text")).toHaveText(["Written before the phone", "From the phone"]);

  await ann.button("Create a recovery key").click();
  const key = await keys.getByLabel("Recovery key").innerText();
  await expect(offer(ann)).toHaveCount(0);
  await expectAccessible(ann.page);
  await ann.page.keyboard.press("Escape");
  await ann.button("Sign out").click();
  await expect(ann.page.getByRole("navigation")).toHaveCount(0);
  await phone.page.close();

  const laptop = await device("laptop", { locale: "zh-CN" });
  await laptop.button("批准此设备以查看加密消息").click();
  await laptop.page.getByText("使用恢复密钥").click();
  await laptop.page.getByRole("textbox", { name: "恢复密钥" }).fill(key.toLowerCase().replaceAll("-", " "));
  await laptop.button("恢复").click();
  await expect(dialog(laptop, "加密")).toContainText("此设备已获批准");
  await closeDialogs(laptop);
  await laptop.room("Diary").click();
  await expect(laptop.page.locator("article .text")).toHaveText(["Written before the phone", "From the phone"]);

  // Despite the recovery key, a sign-out asks if the archive cannot be updated.
  await laptop.page.evaluate(CUT);
  await laptop.page.getByRole("button", { name: "设置" }).click();
  await laptop.button("退出登录").click();
  await expect(dialog(laptop, "退出登录")).toContainText("存档未能更新");
});

test("a verified key that changes stops sends until it is accepted", async ({ visit }) => {
  const bob = await visit("bob", { script: COUNT_PERSIST });
  await awaitKeys(bob);
  const cat = await visit("cat", { more: "with=bob", script: CAMERA, colorScheme: "light" });
  await cat.say("In the open");
  await cat.button("Details").click();
  await cat.page.locator("summary", { hasText: "Encryption" }).click();
  await cat.button("Encrypt end to end").click();
  await cat.button("Confirm").click();
  await expect(cat.list).toContainText("turned end-to-end encryption on");
  await cat.button("Details").click();
  await cat.say("In private");
  await bob.room("cat").click();
  await expect(bob.texts).toHaveText(["In the open", "In private"]);
  await expect.poll(() => bob.page.evaluate("window.persists")).toBe(1);
  await bob.button("No thanks").click();
  await bob.page.reload();
  await expect(bob.room("cat")).toContainText("In private");
  await awaitKeys(bob);
  await expect(offer(bob)).toHaveCount(0);
  await cat.button("Set up recovery").click();
  await cat.button("Create a recovery key").click();
  await expect(offer(cat)).toHaveCount(0);
  await expect(dialog(cat, "Keep your messages").getByLabel("Recovery key")).toHaveText(/^(\w{4}-){12}\w{4}$/);
  await closeDialogs(cat);

  const [ofBob, ofCat] = [await openSafetyNumber(bob, "cat"), await openSafetyNumber(cat, "bob")];
  await expect(ofBob).toHaveText(/^(\d{5} ){11}\d{5}$/);
  const number = await ofBob.innerText();
  await expect(ofCat).toHaveText(number);
  await scan(cat, bob.page);
  await expect(dialog(cat, "Safety number")).toContainText("You have verified bob.");
  await expectAccessible(cat.page);
  await screenshot(cat.page, "keys-safety");
  await Promise.all([closeDialogs(bob), closeDialogs(cat)]);
  await expect(cat.page.getByRole("list", { name: "Who can read" })).toContainText("Verified");

  await (await openKeys(bob)).getByText("was stolen").click();
  await bob.button("Replace my keys").click();
  await bob.button("Confirm").click();
  await expect(bob.page.getByText("Your keys are replaced.")).toBeVisible();
  await closeDialogs(bob);
  await bob.say("With a new key");
  await expect(warnings(cat)).toContainText(/Your safety number with .bob. has changed/);
  await cat.say("Is that you?");
  await expect(cat.message("Is that you?")).toContainText("A safety number has changed");
  await expectAccessible(cat.page);
  await cat.button("Review").click();
  await expect(ofCat).not.toHaveText(number);
  await cat.button("Accept without comparing").click();
  await expect(dialog(cat, "Safety number")).toContainText("You have not verified bob.");
  await closeDialogs(cat);
  await expect(warnings(cat)).toBeEmpty();
  await cat.button("Send again").click();
  await expect(bob.texts).toHaveText(["In the open", "In private", "With a new key", "Is that you?"]);

  await bob.page.getByRole("button", { name: "Settings" }).click();
  await bob.button("Sign out").click();
  await expect(dialog(bob, "Sign out")).toContainText("This erases your keys");
});

test("a removed device loses its published keys, and its own copy goes only after a question", async ({
  cluster,
  newBrowser,
}) => {
  const browser = await newBrowser();
  const signIn = async (device: string): Promise<Tab> =>
    Tab.open(browser, `${cluster.url()}/chat/#token=${await cluster.token("dee", device)}`);
  const older = await signIn("web-1");
  await awaitKeys(older);
  const newer = await signIn("web-2");
  await expect(await openKeys(newer)).toContainText("scan or enter this code");
  await closeDialogs(newer);

  await expect(await openKeys(older)).toContainText("web-2");
  await older.page.keyboard.press("Escape");
  await older.page.getByText("Devices", { exact: true }).click();
  await older.page.getByRole("button", { name: /Sign out .web-2/ }).click();
  await expect(older.page.getByRole("dialog").last()).toContainText("Replace my keys");
  await older.button("Confirm").click();
  await expect(newer.page.getByRole("alert")).toContainText(/revoked/i);
  await older.button("Encryption").click();
  await expect(dialog(older, "Encryption").getByRole("listitem")).toHaveText([/web-1/]);
  await closeDialogs(older);

  await newer.button("Remove my data from this browser").click();
  await expect(newer.page.getByRole("dialog")).toContainText(/erases your keys.*your other sign-ins/);
  await signOut(older.page);
  await expect(dialog(older, "Sign out")).toContainText(/erases your keys.*your other sign-ins/);
  const bystander = await Tab.open(browser, `${cluster.url()}/chat/#token=${await cluster.token("eli")}`);
  await awaitKeys(bystander);
  await older.button("Confirm").click();
  await expect.poll(() => kept(older.page)).not.toMatch(/dee\W/);
  await expect(older.page.getByRole("status")).toHaveText("You are signed out.");
  await bystander.page.reload();
  await awaitKeys(bystander);
});

test("a newcomer, a signed-out user and a user with a new key read what has waited", async ({
  cluster,
  newBrowser,
}) => {
  const [ofFay, ofGus] = [await newBrowser(), await newBrowser()];
  const signIn = async (browser: typeof ofFay, user: string, device: string): Promise<Tab> =>
    Tab.open(browser, `${cluster.url()}/chat/#token=${await cluster.token(user, device)}`);
  const fay = await signIn(ofFay, "fay", "web");
  await awaitKeys(fay);
  const shift = { conversation: "shift", kind: "CONVERSATION_KIND_GROUP", participants: ["gus"], encrypted: true };
  await cluster.call("Conversations/Create", shift, await cluster.token("fay", "web"));
  await fay.room("shift").click();
  const notes = fay.page.getByRole("status", { name: "Waiting messages" });
  const mark = (text: string, name: string | RegExp): Locator => fay.message(text).getByRole("img", { name });

  await fay.say("Before the first sign-in");
  await expect(notes).toContainText(/waiting for .gus. to sign in/);
  await expect(mark("Before the first sign-in", "Waiting for the recipient")).toBeVisible();
  await expectAccessible(fay.page);
  await fay.page.goto("about:blank");
  let gus = await signIn(ofGus, "gus", "first");
  await gus.room("shift").click();
  await expect(gus.texts).toHaveText([/Waiting for this message/]);
  await fay.page.goBack();
  await expect(gus.texts).toHaveText(["Before the first sign-in"]);
  await expect(mark("Before the first sign-in", /Delivered|Read/)).toBeVisible();
  await expect(notes).toBeEmpty();

  await gus.button("Set up recovery").click();
  await gus.button("Create a recovery key").click();
  const key = await dialog(gus, "Keep your messages").getByLabel("Recovery key").innerText();
  await closeDialogs(gus);
  await signOut(gus.page);
  await expect(gus.page.getByText("You are signed out.")).toBeVisible();
  await gus.page.close();
  await fay.say("During the sign-out");
  await expect(fay.message("During the sign-out")).toHaveAttribute("data-seq", /\d/);
  gus = await signIn(ofGus, "gus", "second");
  await gus.button("Approve this device to read encrypted messages").click();
  await gus.page.getByText("Use the recovery key").click();
  await gus.page.getByRole("textbox", { name: "Recovery key" }).fill(key);
  await gus.button("Recover").click();
  await expect(dialog(gus, "Encryption")).toContainText("This device is approved.");
  await closeDialogs(gus);
  await gus.room("shift").click();
  await expect(gus.texts).toHaveText(["Before the first sign-in", "During the sign-out"]);
  await gus.page.close();

  gus = await signIn(await newBrowser(), "gus", "third");
  await (await openKeys(gus)).getByText("No other device and no recovery key").click();
  await gus.button("Replace my keys").click();
  await gus.button("Confirm").click();
  await expect(gus.page.getByText("Your keys are replaced.")).toBeVisible();
  await closeDialogs(gus);
  await gus.room("shift").click();
  await expect(notes).toContainText(/gus. has a new key/);
  await expect(gus.texts).toHaveText([/Waiting for this message/, /Waiting for this message/]);
  await expect(fay.button("Decide")).toBeVisible();
  await fay.page.getByRole("button", { name: /gus. has a new key/ }).click();
  await fay.button("Send earlier messages again").click();
  await expect(gus.texts).toHaveText(["Before the first sign-in", "During the sign-out"]);
  await expect(notes).toBeEmpty();
});

test("a sign-out with a recovery key asks about what no archive has", async ({ cluster, newBrowser }) => {
  const token = await cluster.token("hal", "web");
  const hal = await Tab.open(await newBrowser(), `${cluster.url()}/chat/#token=${token}`);
  await awaitKeys(hal);
  const brief = { conversation: "brief", kind: "CONVERSATION_KIND_GROUP", participants: ["ida"], encrypted: true };
  await cluster.call("Conversations/Create", brief, token);
  await cluster.call("Conversations/Update", { conversation: "brief", details: { vanishAfterMs: 86_400_000 } }, token);
  await hal.room("brief").click();
  await hal.say("Only for today");
  await hal.button("Set up recovery").click();
  await hal.button("Create a recovery key").click();
  await expect(dialog(hal, "Keep your messages").getByLabel("Recovery key")).toBeVisible();
  await closeDialogs(hal);
  await signOut(hal.page);
  await expect(dialog(hal, "Sign out").locator("p")).toHaveText([/vanishing messages are not archived/]);
});
