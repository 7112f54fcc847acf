// The composer: marks, mentions, emoji and drafts.

import { expect } from "@playwright/test";
import { Restriction } from "../../clients/web/src/node.js";
import { group, stored, Tab } from "./support/chat.js";
import { expectAccessible, PHONE, screenshot } from "./support/pages.js";
import { test } from "./support/users.js";

test("what was typed is sent unchanged, or its formatting is shown first", async ({ cluster, visit }) => {
  await group(cluster, "marks", "mia", "ned");
  await cluster.send("mia", "marks", ["a **literal** text"]);
  const mia = await visit("mia", { more: "open=marks" });
  const preview = mia.page.getByRole("region", { name: "Preview" });
  await mia.act("literal", "Edit");
  await mia.box.press("End");
  await mia.page.keyboard.type("!");
  const asked = mia.page.waitForEvent("dialog").then((question) => question.dismiss());
  await mia.act("literal", "Reply");
  await asked;
  await mia.box.press("Enter");
  await expect(mia.message("**literal** text!")).toContainText("edited");

  await mia.box.fill("rm -rf **/build/**");
  await expect(preview).toBeHidden();
  await mia.box.press("Enter");
  await mia.box.fill("echo `date`");
  await expect(preview.locator("code")).toHaveText("date");
  await screenshot(mia.page, "composer-preview");
  await expectAccessible(mia.page);
  await mia.page.getByRole("checkbox", { name: "Keep as typed" }).check();
  await mia.box.press("Enter");
  await mia.say("now **bold** (https://example.test/Tea_(meal))");
  await expect(mia.message("now bold").getByRole("link")).toHaveAttribute("href", "https://example.test/Tea_(meal)");
  await expect
    .poll(() => stored(cluster, "ned", "marks"))
    .toEqual([
      "a **literal** text!",
      "rm -rf **/build/**",
      "echo `date`",
      "now bold (https://example.test/Tea_(meal))",
    ]);

  await mia.box.fill("> well :+1:\n- tea\n- milk ");
  await mia.page.keyboard.type(":smil");
  await expect(mia.page.getByRole("option").first()).toHaveText("😄 :smile:");
  await mia.box.press("Enter");
  await mia.box.press("Enter");
  await expect(mia.message("milk").getByRole("blockquote")).toHaveText("well 👍");
  await expect(mia.message("milk").getByRole("listitem")).toHaveText(["tea", "milk 😄"]);

  await mia.box.fill("@ned שלום?");
  await expect(mia.box).toHaveCSS("direction", "rtl");
  await mia.box.press("Enter");
  await expect(mia.message("שלום").locator(".text")).toHaveCSS("direction", "rtl");
  await expect(mia.room("marks").locator("bdi", { hasText: "שלום" })).toHaveCSS("direction", "rtl");
});

test("a mention finds people by name at the caret, and reaches the chosen one of two", async ({ cluster, visit }) => {
  for (const user of ["r-1", "r-2"]) await cluster.run("profile", "set", "--name=Robin Example", `--user=${user}`);
  await group(cluster, "names", "ola", "r-1", "r-2");
  const ola = await visit("ola", { more: "open=names" });
  await ola.box.fill(" please look");
  await ola.box.press("Home");
  await ola.page.keyboard.type("@exam");
  await expect(ola.page.getByRole("option", { name: "Robin Example" })).toHaveCount(2);
  await screenshot(ola.page, "composer-mentions");
  await expectAccessible(ola.page);
  await ola.page.getByRole("option", { name: "r-2" }).click();
  await expect(ola.box).toHaveValue("@Robin Example (r-2) please look");
  // The choice is in the text, so it outlives the page.
  await ola.page.reload();
  await expect(ola.box).toHaveValue("@Robin Example (r-2) please look");
  await ola.box.press("Enter");
  await expect(ola.message("please look").locator("mark")).toHaveText("@Robin Example (r-2)");
  const mentions = async (user: string): Promise<unknown> =>
    JSON.parse(await cluster.run("conversation", "list", `--user=${user}`, "--json")).mentions?.length ?? 0;
  await expect.poll(() => mentions("r-2")).toBe(1);
  expect(await mentions("r-1")).toBe(0);
});

test("emoji are found in both languages, and inserted at the caret", async ({ cluster, visit }) => {
  await group(cluster, "faces", "pia");
  const pia = await visit("pia", { more: "open=faces", viewport: PHONE });
  const search = pia.page.getByRole("searchbox", { name: "Find an emoji" });
  await pia.box.fill("ab");
  await pia.box.press("ArrowLeft");
  await pia.button("Emoji").click();
  await search.fill("thumbs_up");
  await expect(pia.button("thumbs up")).toBeVisible();
  await search.press("Enter");
  await expect(pia.box).toHaveValue("a👍b");
  await expect(pia.box).toBeFocused();
  await pia.button("Emoji").click();
  await expect(pia.page.getByRole("toolbar", { name: "Recently used" })).toHaveText("👍");
  await expect(pia.button("grinning face")).toBeVisible();
  await screenshot(pia.page, "composer-emoji");
  await expectAccessible(pia.page);
  await pia.page.getByRole("combobox", { name: "Skin tone" }).selectOption("3");
  await search.fill("鼓掌");
  await pia.button("clapping hands").click();
  await expect(pia.box).toHaveValue("a👍👏🏽b");
});

test("a long draft outlives its tab, and all tabs show the same one", async ({ cluster, visit }) => {
  await group(cluster, "essay", "quin");
  const first = await visit("quin", { more: "open=essay" });
  const [context, long] = [first.page.context(), "tea ".repeat(1_250)];
  const open = (): Promise<Tab> => Tab.open(context, `${cluster.url()}/chat/#open=essay`);
  const listed = (): Promise<string> => cluster.run("conversation", "list", "--user=quin", "--json");
  await first.box.fill("tea tea");
  await expect.poll(listed).toContain("tea tea");
  await first.box.fill(long);
  await expect.poll(listed).not.toContain("tea tea");
  await first.page.close();
  const [second, third] = [await open(), await open()];
  for (const tab of [second, third]) await expect(tab.box).toHaveValue(long);
  await third.box.press("Enter");
  await expect(second.box).toHaveValue("");
  await expect.poll(() => stored(cluster, "quin", "essay")).toEqual([long.trimEnd()]);
});

test("unsent text outlives its tab, the right to write and a removal", async ({ cluster, visit, connect }) => {
  await group(cluster, "kept", "una", "val");
  const [una, conversation, user] = [await connect("una"), "kept", "val"];
  const val = await visit("val", { more: "open=kept" });
  await una.setPermissions({ conversation, permissions: { slowModeS: 3_600 } });
  await val.say("first");
  await val.say("too soon");
  await expect(val.message("too soon")).toContainText("Not sent.");
  const other = await Tab.open(val.page.context(), `${cluster.url()}/chat/#open=kept`);
  await expect(other.message("too soon")).toContainText("Not sent.");
  await other.button("Discard").click();
  await expect(val.message("too soon")).toHaveCount(0);
  await other.say("refused in both");
  await expect(val.message("refused in both")).toContainText("Not sent.");
  await other.page.close();

  await val.box.fill("half a thought");
  await una.restrict({ conversation, user, restriction: Restriction.MUTE });
  const unsent = val.page.getByRole("region", { name: "Unsent text" });
  await expect(unsent).toContainText("half a thought");
  await screenshot(val.page, "composer-read-only");
  await una.removeParticipant({ conversation, user });
  await expect(unsent).toHaveCount(2);
  await val.page.reload();
  await expect(unsent).toHaveCount(2);
  await screenshot(val.page, "composer-removed");
  await unsent.filter({ hasText: "refused in both" }).getByRole("button", { name: "Discard" }).click();
  await expect(unsent).toContainText("half a thought");
});

test("the list shows a scheduled message that failed elsewhere", async ({ cluster, visit, connect }) => {
  for (const id of ["due", "open"]) await group(cluster, id, "wyn", "xia");
  const [wyn, device, conversation] = [await connect("wyn"), await connect("xia"), "due"];
  const xia = await visit("xia", { more: "open=open" });
  await expect(xia.box).toBeVisible();
  await device.schedule({ message: { conversation, text: "later" }, atMs: BigInt(Date.now() + 5_000) });
  await wyn.restrict({ conversation, user: "xia", restriction: Restriction.MUTE });
  await xia.room("due").click();
  await expect(xia.page.getByRole("button", { name: /^1 scheduled message/ })).toBeVisible();
  await xia.room("open").click();
  await xia.page.reload();
  await expect(xia.room("due")).toContainText("1 scheduled message could not be sent", { timeout: 20_000 });
});

test("a conversation that opens late leaves the focus in the search field", async ({ cluster, newBrowser }) => {
  for (const id of ["early", "late"]) await group(cluster, id, "zoe");
  await cluster.send("zoe", "late", ["newest"]);
  const zoe = new Tab(await (await newBrowser()).newPage());
  const search = zoe.page.getByLabel("Find a conversation");
  await zoe.page.addInitScript("delete window.WebTransport");
  let focused: Promise<void> | undefined;
  await zoe.page.routeWebSocket(/stentor/, async (socket) => {
    focused ??= search.focus();
    await focused;
    socket.connectToServer();
  });
  await zoe.page.goto(`${cluster.url()}/chat/#token=${await cluster.token("zoe")}`);
  await expect(zoe.texts).toHaveText(["newest"]);
  await expect(zoe.box).toBeVisible();
  await expect(search).toBeFocused();

  await expect(zoe.room("early")).toBeVisible();
  await search.press("Alt+ArrowDown");
  await expect(zoe.box).toBeFocused();
  await search.focus();
  await zoe.page.goBack();
  await expect(zoe.box).toBeFocused();
  // With no conversation open, Enter has no earlier message box to move the focus to.
  await zoe.page.goBack();
  await expect(zoe.box).toHaveCount(0);
  await search.fill("early");
  await search.press("Enter");
  await expect(zoe.box).toBeFocused();
});
