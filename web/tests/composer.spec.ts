// The composer: marks, mentions, emoji and drafts.

import { expect } from "@playwright/test";
import { group, stored, Tab, test } from "./support/chat.js";
import { expectAccessible, PHONE, screenshot } from "./support/pages.js";

test("what was typed is sent unchanged, or its formatting is shown first", async ({ cluster, visit }) => {
  await group(cluster, "marks", "mia", "ned");
  await cluster.send("mia", "marks", ["a **literal** text"]);
  const mia = await visit("mia", { more: "open=marks" });
  const preview = mia.page.getByRole("region", { name: "Preview" });
  await mia.act("literal", "Edit");
  await mia.box.press("End");
  await mia.page.keyboard.type("!");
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
  const open = async (): Promise<Tab> => {
    const page = await context.newPage();
    await page.goto(`${cluster.url()}/chat/#open=essay`);
    return new Tab(page);
  };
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
