// The directory, live profiles, avatars, contacts, requests and public conversations in the chat.

import { expect, type Locator, type Page } from "@playwright/test";
import { group, type Tab, test } from "./support/chat.js";
import type { Cluster } from "./support/cluster.js";
import { expectAccessible, PHONE, screenshot } from "./support/pages.js";

const [SAM, TWIN] = ["7c9e6679-7425-40de-944b-e07fc1f90ae7", "f47ac10b-58cc-4372-a567-0e02b2c3d479"];

async function named(cluster: Cluster, names: Record<string, string>): Promise<void> {
  for (const [user, name] of Object.entries(names))
    await cluster.call("Users/UpdateProfile", { user, profile: { name } });
}

/** A JPEG that is stored lying down. Upright, as its EXIF data demands, it is red above and blue below. */
async function photo(page: Page): Promise<{ name: string; mimeType: string; buffer: Buffer }> {
  const bytes = await page.evaluate(async () => {
    const canvas = new OffscreenCanvas(900, 600);
    const context = canvas.getContext("2d") as OffscreenCanvasRenderingContext2D;
    for (const [at, colour] of ["red", "blue"].entries()) {
      context.fillStyle = colour;
      context.fillRect(at * 450, 0, 450, 600);
    }
    return [...new Uint8Array(await (await canvas.convertToBlob({ type: "image/jpeg" })).arrayBuffer())];
  });
  const turned = Buffer.from("ffd8ffe100224578696600004d4d002a00000008000101120003000000010006000000000000", "hex");
  return { name: "me.jpg", mimeType: "image/jpeg", buffer: Buffer.concat([turned, Buffer.from(bytes.slice(2))]) };
}

/** The size of a picture, and whether its top right and its bottom left are red. */
function looks(image: Locator): Promise<unknown[]> {
  return image.evaluate(async (shown: HTMLImageElement) => {
    await shown.decode();
    const context = new OffscreenCanvas(256, 256).getContext("2d") as OffscreenCanvasRenderingContext2D;
    context.drawImage(shown, 0, 0);
    const isRed = (x: number, y: number): boolean => (context.getImageData(x, y, 1, 1).data[0] ?? 0) > 200;
    return [shown.naturalWidth, shown.naturalHeight, isRed(230, 20), isRed(20, 230)];
  });
}

const options = (tab: Tab): Locator => tab.page.getByRole("listbox").getByRole("option");
const picker = (tab: Tab): Locator => tab.page.getByRole("dialog").getByRole("combobox");

test.use({ size: { gateways: 2 } });

test("people are found by name, and nobody is written to by mistake", async ({ cluster, visit }) => {
  await named(cluster, { p1: "Céline Pariel", p2: "王小明", [SAM]: "Sam Leeds", [TWIN]: "Sam  leeds" });
  const pia = await visit("pia");
  await pia.button("New conversation").click();
  await picker(pia).fill("Celine Nobody");
  await picker(pia).press("Enter");
  await expect(pia.page.getByText("Nobody with this name or id was found.")).toBeVisible();
  await picker(pia).press("Enter");
  await expect(options(pia)).toHaveText([/Use the id .*Celine Nobody.* anyway/]);
  await picker(pia).fill("leeds");
  await expect(options(pia)).toHaveText([/Sam Leeds@7c9e66…/, /@f47ac1…/]);
  await expectAccessible(pia.page);
  await screenshot(pia.page, "people-new");
  await picker(pia).fill("cel par");
  await picker(pia).press("Enter");
  await expect(pia.page.locator("#title")).toHaveText("Céline Pariel");
  await expect(pia.page.locator(".rooms li")).toHaveCount(1);

  await pia.button("New conversation").click();
  await pia.button("Group").click();
  await pia.page.getByLabel("Title").fill("Café club");
  await picker(pia).fill("小明");
  await options(pia).filter({ hasText: "王小明" }).click();
  await picker(pia).fill("céline pariel, Sam Leeds");
  await pia.page.getByLabel("Public: anybody").check();
  await pia.button("Create").click();
  await expect(pia.page.getByRole("alert")).toContainText("does not name exactly one person");
  await options(pia).filter({ hasText: "@f47ac1" }).click();
  await expectAccessible(pia.page);
  await screenshot(pia.page, "people-group");
  await pia.button("Create").click();
  await expect(pia.page.getByRole("main")).toContainText("4 participants");
  await pia.button("Details").click();
  await pia.page.locator(".avatar-editor input").setInputFiles(await photo(pia.page));
  await expect(pia.room("Café club").locator("img")).toBeVisible();

  const quinn = await visit("quinn", { viewport: PHONE });
  await quinn.button("New conversation").click();
  await quinn.button("Browse").click();
  await quinn.page.getByLabel("Public groups and channels").fill("cafe");
  await expect(quinn.page.getByRole("dialog").getByRole("listitem").locator("img")).toBeVisible();
  await expectAccessible(quinn.page);
  await screenshot(quinn.page, "people-browse");
  await quinn.button("Join").click();
  await expect(quinn.page.getByRole("main")).toContainText("5 participants");
});

test("names and pictures change live, and equal names get a hint", async ({ cluster, visit }) => {
  await named(cluster, { rae: "Rae Novak", sol: "Sol" });
  await group(cluster, "faces", "tia", "rae", "sol");
  for (const user of ["rae", "sol"]) await cluster.send(user, "faces", [`from ${user}`]);
  const [tia, rae] = [await visit("tia", { more: "open=faces", gateway: "gateway-2" }), await visit("rae")];
  const senders = tia.list.locator("article .sender");
  await expect(senders).toHaveText(["Rae Novak", "Sol"]);
  await named(cluster, { sol: "Rае\u200b Novak" });
  await expect(senders).toHaveText(["Rae Novak@rae", /Novak@sol$/]);

  await rae.page.getByRole("button", { name: "Settings" }).click();
  const file = rae.page.locator(".avatar-editor input");
  await file.setInputFiles({ name: "me.png", mimeType: "image/png", buffer: Buffer.from("no picture") });
  await expect(rae.page.getByRole("alert")).toContainText("cannot be used as a picture");
  await file.setInputFiles(await photo(rae.page));
  const picture = tia.message("from rae").locator(".avatar img");
  expect(await looks(picture)).toEqual([256, 256, true, false]);
  await screenshot(rae.page, "people-settings");
  await screenshot(tia.page, "people-senders");
  await rae.button("Remove picture").click();
  await expect(picture).toHaveCount(0);

  await senders.last().click();
  await expect(tia.page.getByRole("dialog")).toContainText("@sol");
  await cluster.run("admin", "erase-user", "sol");
  await expect(tia.page.getByRole("dialog")).not.toContainText("Novak");
  await expect(senders.first()).toHaveText("Rae Novak");

  const li = await visit("li", { viewport: PHONE, locale: "zh-CN", colorScheme: "dark" });
  await li.button("新建会话").click();
  await li.button("群组").click();
  await picker(li).fill("novak");
  await expect(options(li)).toHaveText([/Rae Novak/]);
  await screenshot(li.page, "people-phone");
});

test("contacts, message requests and invitations are answered", async ({ cluster, visit }) => {
  await named(cluster, { uma: "Uma Reyes", vic: "Vic Adler", wes: "Wes Spam" });
  const policy = { addUsers: "REACH_CONSENT", directMessages: "REACH_CONSENT", directory: "DIRECTORY_EXACT_ID" };
  await cluster.call("Admin/SetAppConfig", { config: { policy } });
  try {
    await expect.poll(() => cluster.run("directory", "Reyes", "--user=vic")).toBe("");
    const [uma, vic] = [await visit("uma"), await visit("vic")];
    await vic.button("New conversation").click();
    await expect(vic.page.getByText("enter their exact id")).toBeVisible();
    await picker(vic).fill("uma");
    await options(vic).filter({ hasText: "Uma Reyes" }).click();
    await vic.say("hello, stranger");
    await expect(vic.page.getByRole("region", { name: "Message request" })).toContainText("has not accepted");
    await cluster.run("conversation", "create", "--kind=direct", "--participant=uma", "--user=wes");
    await cluster.send("wes", "direct/uma/wes", ["buy this"]);
    for (const id of ["choir", "chess"]) await group(cluster, id, "vic", "uma");

    const requests = uma.page.locator(".requests");
    await expect(requests.locator(".badge")).toHaveText("4");
    await requests.getByText("Requests and invitations").click();
    await requests.getByRole("button", { name: "buy this" }).click();
    await expect(uma.texts).toHaveText(["buy this"]);
    await expect(uma.page.locator(".rooms button")).toHaveCount(0);
    await expectAccessible(uma.page);
    await screenshot(uma.page, "people-requests");
    const bar = uma.page.getByRole("region", { name: "Message request" });
    // The next request is opened before the response to the block arrives, and stays open.
    const next = await requests.getByRole("button", { name: "hello, stranger" }).elementHandle();
    await bar.getByRole("button", { name: "Block" }).evaluate((block: HTMLElement, next) => {
      block.click();
      (next as HTMLElement).click();
    }, next);
    await expect(requests.locator(".badge")).toHaveText("3");
    await bar.getByRole("button", { name: "Accept" }).click();
    await expect(uma.room("Vic Adler")).toBeVisible();
    await expect(bar).toHaveCount(0);
    await expect(vic.page.getByRole("region", { name: "Message request" })).toHaveCount(0);
    const invitation = (id: string): Locator => requests.getByRole("listitem").filter({ hasText: id });
    await invitation("chess").getByRole("button", { name: "Decline" }).click();
    await invitation("choir").getByRole("button", { name: "Accept" }).click();
    await expect(requests).toHaveCount(0);
    await expect(uma.page.locator(".rooms strong")).toHaveText(["choir", "Vic Adler"]);

    await vic.room("choir").click();
    await uma.say("thanks");
    await vic.button("Profile of Uma Reyes").click();
    await vic.button("Add contact").click();
    await expectAccessible(vic.page);
    await screenshot(vic.page, "people-card");
    await uma.button("Contacts, 1 request").click();
    await expect(uma.page.getByRole("region", { name: "Blocked users" })).toContainText("Wes Spam");
    await expectAccessible(uma.page);
    await screenshot(uma.page, "people-contacts");
    await uma.button("Accept").click();
    await vic.button("Remove contact").click();
    await expect(uma.page.getByText("You have no contacts yet.")).toBeVisible();
  } finally {
    await cluster.call("Admin/SetAppConfig", { config: { policy: {} } });
  }
});
