// What people do in the chat. Each test has users of its own.

import { expect } from "@playwright/test";
import { Client, EntityKind } from "../../clients/web/src/node.js";
import { group, numbered, test } from "./support/chat.js";
import { expectAccessible, PHONE } from "./support/pages.js";

test.use({ size: { gateways: 2 } });

test("two users talk, with presence, typing, unread counts and marks", async ({ cluster, visit }) => {
  const ada = await visit("ada", { more: "with=ben" });
  await ada.say("hello");
  await expect(ada.message("hello").getByRole("img", { name: "Sent", exact: true })).toBeVisible();
  expect(ada.page.url()).toBe(`${cluster.url()}/chat/`);

  const ben = await visit("ben", { viewport: PHONE, gateway: "gateway-2" });
  await expect(ben.room("ada")).toContainText(/hello.*1 unread/);
  await expect(ada.message("hello").getByRole("img", { name: "Delivered" })).toBeVisible();
  await expect(ada.room("ben")).toContainText("online");
  await ada.say("are you there, @ben?");
  await expect(ben.room("ada")).toContainText("2 unread");
  await expect(ben.room("ada").getByRole("img", { name: "mentions you" })).toBeVisible();
  await expect(ben.page).toHaveTitle(/^\(1\)/);
  await expectAccessible(ben.page);

  await ben.room("ada").click();
  await expect(ada.message("are you there").getByRole("img", { name: "Read" })).toBeVisible();
  await ben.box.fill("yes");
  await expect(ada.room("ben")).toContainText("is typing");
  await ben.button("Send").click();
  await expect(ada.page.getByRole("log")).toContainText("ben: yes");
  for (const tab of [ada, ben]) await expect(tab.texts).toHaveText(["hello", "are you there, @ben?", "yes"]);
  await expectAccessible(ben.page);
  await ben.page.goBack();
  await expect(ben.room("ada")).toBeVisible();
  await expect(ben.room("ada")).not.toContainText("unread");
  await ben.page.close();
  await expect(ada.page.getByText(/last seen/)).toBeVisible({ timeout: 60_000 });
});

test("replies, threads, reactions, edits, pins, polls and deletion, live and from history", async ({
  cluster,
  visit,
}) => {
  await group(cluster, "tea", "cleo", "dan");
  const [cleo, dan] = [await visit("cleo"), await visit("dan")];
  await cleo.room("tea").click();
  await dan.room("tea").click();
  await cleo.say("tea at **four**");
  await dan.act("tea at four", "👍");
  await cleo.button("👍 1").click();
  await dan.act("tea at four", "Reply");
  await dan.say("where?");
  await cleo.button("1 reply").click();
  await cleo.page.getByLabel("Reply in thread").fill("garden");
  await cleo.page.keyboard.press("Enter");
  await expect(cleo.page.getByRole("region", { name: "Replies" }).locator(".text")).toHaveText([
    "tea at four",
    "where?",
    "garden",
  ]);
  await expectAccessible(cleo.page);
  await cleo.page.keyboard.press("Escape");
  await cleo.act("tea at four", "Edit");
  await expect(cleo.box).toHaveValue("tea at **four**");
  await cleo.say("tea at **five**");
  await dan.act("tea at five", "Pin");

  await cleo.button("New poll").click();
  await cleo.page.getByLabel("Question").fill("Which?");
  await cleo.page.getByLabel("Options").fill("green\nblack");
  await expectAccessible(cleo.page);
  await cleo.button("Ask").click();
  await dan.button("green 0 votes").click();
  await cleo.button("green 1 vote").click();
  await dan.button("black 0 votes").click();
  await expect(cleo.button("black 1 vote")).toBeVisible();
  await cleo.button("End poll").click();
  await dan.act("tea at five", "Reply");
  await dan.say("secret");
  await cleo.act("secret", "Reply");
  await dan.act("secret", "Delete");
  await dan.button("Delete for everybody").click();
  await expect(cleo.page.getByRole("main")).not.toContainText("secret");

  for (const tab of [cleo, dan, cleo, dan]) {
    await expect(tab.texts).toHaveText(["tea at five", "where?", "This message was deleted"]);
    await expect(tab.message("tea at five")).toContainText(/edited.*👍 2.*2 replies/);
    await expect(tab.message("tea at five").locator(".text strong")).toHaveText("five");
    await expect(tab.message("where?").locator(".quote")).toContainText("tea at five");
    await expect(tab.button("Pinned: tea at five")).toBeVisible();
    await expect(tab.message("Which?")).toContainText(/green 1 vote.*black 1 vote.*Ended · 2 voters/);
    await expect(tab.room("tea")).toContainText("Poll: Which?");
    await tab.page.reload();
  }
  await expect(cleo.message("Which?").getByRole("img", { name: "Read" })).toBeVisible();
  await cleo.message("Which?").getByRole("button", { name: "Message actions" }).click();
  await expect(cleo.page.getByRole("dialog")).toContainText("Delivered to 2 of 2, read by 2");
  await expectAccessible(cleo.page);
});

test("a new group is joined by an invitation and by a link, and left", async ({ visit }) => {
  const [eve, finn, gus] = [await visit("eve"), await visit("finn"), await visit("gus")];
  await eve.button("New conversation").click();
  await eve.button("Group").click();
  await eve.page.getByLabel("Title").fill("Choir");
  await expectAccessible(eve.page);
  await eve.button("Create").click();
  await eve.say("welcome");
  await eve.button("Details").click();
  await eve.page.getByText("Invite people").click();
  await eve.page.getByLabel("Users").fill("finn");
  await eve.button("Invite").click();
  await finn.room("eve").click();
  await finn.message("Invitation to Choir").getByRole("button", { name: "Join" }).click();
  await expect(finn.texts).toHaveText(["welcome"]);

  await eve.page.getByText("Join links").click();
  await eve.page.getByLabel("Newcomers need approval").check();
  await eve.button("Make a link for 7 days").click();
  await gus.page.goto(await eve.page.getByLabel("New link").inputValue());
  await gus.button("Join").click();
  expect(gus.page.url()).not.toContain("#");
  await eve.button("Let in").click();
  await gus.room("Choir").click();
  await eve.button("writer: manage gus").click();
  await eve.page.getByRole("radio", { name: "reader" }).check();
  await eve.button("Change role").click();
  await expect(gus.page.getByText("You can read here, but not write.")).toBeVisible();
  await expectAccessible(eve.page);

  await eve.button("reader: manage gus").click();
  await eve.button("Remove from the conversation").click();
  await expect(gus.page.getByRole("alert")).toHaveText("You are no longer in Choir.");
  await expect(gus.room("Choir")).toHaveCount(0);
  await eve.page.getByLabel("Users").fill("gus");
  await eve.page.getByLabel("Add them without asking").check();
  await eve.button("Invite").click();
  await expect(gus.room("Choir")).toBeVisible();
  await finn.button("Details").click();
  await finn.page.getByText("Leave", { exact: true }).click();
  await finn.button("Leave this conversation").click();
  await expect(finn.room("Choir")).toHaveCount(0);
});

test("what others write stays text, in any script and at any width", async ({ cluster, visit }) => {
  const markup = '<img src=x onerror="alert(1)"><script>alert(1)</script>';
  const hal = new Client({ url: cluster.url(), token: await cluster.token("hal") });
  await group(cluster, "odd", "hal", "ida");
  await hal.updateProfile({ profile: { name: markup } });
  await hal.update({ conversation: "odd", details: { title: markup } });
  const texts = [markup, "javascript:alert(1)", "مرحبا بالعالم!", "你好，世界。こんにちは", "w".repeat(900)];
  for (const text of texts) await hal.send("odd", { text, contentType: "text/html" });
  const link = { kind: EntityKind.LINK, start: 3, length: 4, value: 'https://example.org/"onclick="alert(1)' };
  const { seq } = await hal.send("odd", { text: "é link", entities: [link] });
  await hal.react({ conversation: "odd", seq, reaction: "<script>" });
  const card = { title: "t", buttons: [{ label: "go", url: "javascript:alert(1)" }] };
  await hal.send("odd", { contentType: "application/vnd.stentor.card+json", text: JSON.stringify(card) });
  await hal.close();

  const ida = await visit("ida", { viewport: PHONE });
  await ida.room(markup).click();
  await expect(ida.texts).toHaveText([...texts, "é link", "A message of the type application/vnd.stentor.card+json"]);
  await expect(ida.list.locator(".sender")).toHaveText(markup);
  await expect(ida.page.locator("#app :is(img, script, [onclick])")).toHaveCount(0);
  await expect(ida.page.getByRole("link")).toHaveText(["link"]);
  await expect(ida.texts.nth(2)).toHaveCSS("direction", "rtl");
  expect(await ida.list.evaluate((list) => list.scrollWidth)).toBeLessThanOrEqual(PHONE.width);
  await ida.box.fill("にほん");
  await ida.box.dispatchEvent("keydown", { key: "Enter", isComposing: true });
  await expect(ida.box).toHaveValue("にほん");
});

test("the keyboard is enough", async ({ cluster, visit }) => {
  for (const id of ["chess", "golf"]) await group(cluster, id, "jo", "kim");
  await cluster.send("kim", "chess", ["e4", "e5"]);
  await cluster.send("kim", "golf", ["fore"]);
  const jo = await visit("jo");
  const press = async (...keys: string[]): Promise<void> => {
    for (const key of keys) await jo.page.keyboard.press(key);
  };
  await expect(jo.texts).toHaveText(["fore"]);
  await press("Control+k", "c", "h", "Enter");
  await expect(jo.texts).toHaveText(["e4", "e5"]);
  await expect(jo.box).toBeFocused();
  await press("Shift+Tab", "Shift+Tab");
  await expect(jo.button("Attach")).toBeFocused();
  await press("Shift+Tab", "ArrowUp", "ArrowUp", "Enter", "Enter");
  await expect(jo.box).toBeFocused();
  await press("@", "k");
  await expectAccessible(jo.page);
  await press("Tab", "!", "Enter");
  await expect(jo.message("@kim !").locator(".quote")).toContainText("e4");
  await press("ArrowUp", "?", "Enter");
  await expect(jo.texts).toHaveText(["e4", "e5", "@kim !?"]);
  await press("Alt+ArrowDown");
  await expect(jo.texts).toHaveText(["fore"]);
});

test("nothing that was written is lost: drafts, refusals, a text that is too long", async ({ cluster, visit }) => {
  const [lea, max] = [await visit("lea", { more: "with=max" }), await visit("max", { more: "with=lea" })];
  await lea.say("x".repeat(70_000));
  await expect(lea.page.getByRole("alert")).toContainText("70,000 bytes");
  await lea.page.reload();
  expect(await lea.box.inputValue()).toHaveLength(70_000);
  await lea.box.fill("to be continued");
  await expect.poll(() => cluster.run("conversation", "list", "--user=lea", "--json")).toContain("to be continued");
  await lea.page.reload();
  await expect(lea.box).toHaveValue("to be continued");

  const signs = (): Promise<boolean> =>
    cluster.send("lea", "direct/lea/max", ["probe"]).then(
      () => true,
      () => false,
    );
  await max.button("Details").click();
  await max.button("Block").click();
  await expect.poll(signs).toBe(false);
  await lea.box.press("Enter");
  await expect(lea.message("to be continued")).toContainText("Not sent.");
  await lea.page.reload();
  await max.button("Unblock").click();
  await expect.poll(signs).toBe(true);
  await lea.button("Send again").click();
  for (const tab of [max, lea])
    await expect(tab.message("to be continued").and(tab.list.locator("[data-seq]"))).toHaveCount(1);
  await expect(lea.box).toHaveValue("");
});

test("a message elsewhere is notified, until it is read, unless it is muted", { tag: "@full-browser" }, async ({
  cluster,
  visit,
}) => {
  for (const id of ["loud", "quiet", "here"]) await group(cluster, id, "nia", "oli");
  const nia = await visit("nia", { permissions: ["notifications"] });
  await nia.room("quiet").click();
  await nia.button("Details").click();
  await nia.button("Mute").click();
  await expect(nia.room("quiet").getByRole("img", { name: "Muted" })).toBeVisible();
  await nia.room("here").click();
  for (const id of ["here", "quiet", "loud"]) await cluster.send("oli", id, [`in ${id}`]);
  const shown = (): Promise<string[]> =>
    nia.page.evaluate(async () =>
      (await (await navigator.serviceWorker.ready).getNotifications()).map(({ title, body }) => `${title}, ${body}`),
    );
  await expect.poll(shown).toEqual(["loud, oli: in loud"]);
  await nia.room("loud").click();
  await expect.poll(shown).toEqual([]);
});

test("a quote leads far back, and what is read there stays in place", async ({ cluster, visit }) => {
  await group(cluster, "long", "pia", "quin");
  await cluster.send("quin", "long", ["the beginning", ...numbered("line", 600)]);
  await cluster.run("message", "reply", "long", "3", "as I said", "--user=quin");
  const pia = await visit("pia");
  await expect(pia.message("the beginning")).toBeInViewport();
  await pia.button("Go to the newest message").click();
  await expect(pia.room("long")).not.toContainText("unread");
  await pia.message("as I said").getByRole("button", { name: "the beginning" }).click();
  await expect(pia.message("the beginning")).toBeFocused();
  const place = await pia.message("the beginning").boundingBox();
  await cluster.send("quin", "long", numbered("more", 300));
  await expect(pia.room("long")).toContainText("300 unread");
  expect(await pia.message("the beginning").boundingBox()).toEqual(place);
  await pia.button("Go to the newest message").click();
  await expect(pia.message("more 300")).toBeInViewport();
  await expect(pia.list).toBeFocused();
  await expect(pia.room("long")).not.toContainText("unread");
});

test("signing in, settings, revocation and signing out", async ({ cluster, visit }) => {
  const rae = await visit("rae", { colorScheme: "light" });
  const { page } = rae;
  const signIn = async (token: string): Promise<void> => {
    await page.getByLabel("Token").fill(token);
    await rae.button("Sign in").click();
  };
  await page.getByRole("button", { name: "Settings" }).click();
  await expectAccessible(page);
  await page.getByLabel("Theme").selectOption("dark");
  await page.getByLabel("Name").fill("Rae Ito");
  await rae.button("Save").click();
  await expect(page).toHaveTitle("Rae Ito · Stentor");
  await page.reload();
  await expect(page.locator("body")).toHaveCSS("background-color", "rgb(17, 19, 26)");
  await page.getByRole("button", { name: "Settings" }).click();
  await rae.button("Sign out").click();
  await expect(page.getByRole("status")).toHaveText("You are signed out.");
  await signIn("nonsense");
  await expect(page.getByRole("alert")).toContainText("no JWT");
  expect(await page.evaluate(() => JSON.stringify([localStorage, sessionStorage]))).not.toContain("eyJ");
  await expectAccessible(page);
  await signIn(await cluster.token("rae"));
  await expect(page).toHaveTitle("Rae Ito · Stentor");
  // A link that is no good leaves the user signed in.
  await Promise.all([page.waitForEvent("load"), page.goto(`${page.url()}#token=${await cluster.token("rae")}x`)]);
  await expect(page).toHaveTitle("Rae Ito · Stentor");
  await cluster.run("admin", "revoke", "--user=rae");
  await expect(page.getByRole("alert")).toContainText("revoked");
  expect(await page.evaluate(() => JSON.stringify(localStorage))).not.toContain("eyJ");
});
