// The controls of conversations: permissions, restrictions, clearing, spaces, and posts.

import { expect } from "@playwright/test";
import { type Client, ConversationKind, isPostsChannel, Posts, Role, text } from "../../clients/web/src/node.js";
import { group, stored } from "./support/chat.js";
import { expectAccessible, PHONE, screenshot } from "./support/pages.js";
import { test } from "./support/users.js";

test("permissions, muting, banning, clearing and deleting", async ({ cluster, visit }) => {
  await group(cluster, "club", "kai", "lou");
  const [kai, lou] = [await visit("kai"), await visit("lou")];
  await kai.button("Details").click();
  await kai.page.getByText("Permissions", { exact: true }).click();
  await kai.page.getByLabel("Send messages").selectOption("Admins and owners");
  await kai.button("Save permissions").click();
  await expect(lou.page.getByText("Writing needs the role admin. Your role is writer.")).toBeVisible();
  await kai.page.getByLabel("Send messages").selectOption("Everybody");
  await kai.page.getByLabel("Slow mode").selectOption("1 minute");
  await kai.page.getByLabel("Public:").check();
  await kai.button("Save permissions").click();
  await lou.say("hello");
  await expect(lou.page.getByText(/Slow mode: one message in 1 minute. You can write again at/)).toBeVisible();
  await screenshot(kai.page, "permissions");
  await expectAccessible(kai.page);
  const seq = await kai.message("hello").getAttribute("data-seq");
  const outsider = await visit("mo", { more: `open=club&seq=${seq}` });
  await outsider.button("Join").click();
  await expect(outsider.message("hello")).toHaveClass(/linked/);

  await kai.button("writer: manage lou").click();
  await screenshot(kai.page, "manage");
  await expectAccessible(kai.page);
  await kai.button("Restrict").click();
  await expect(lou.page.getByText(/A moderator has muted you until/)).toBeVisible();
  await expect(kai.page.getByText(/Muted until/)).toBeVisible();
  await kai.button("writer: manage lou").click();
  await kai.button("Lift the mute").click();
  await expect(lou.box).toBeVisible();
  await kai.button("writer: manage mo").click();
  await kai.page.getByLabel("Ban:").check();
  await kai.page.getByLabel("Duration").selectOption("1 day");
  await kai.button("Restrict").click();
  await expect(outsider.room("club")).toHaveCount(0);
  await kai.page.getByText("Bans", { exact: true }).click();
  await kai.button("Lift the ban of mo").click();
  await expect(kai.page.getByText("Nobody is banned.")).toBeVisible();

  await lou.button("Details").click();
  await lou.page.getByText("Clear or delete").click();
  await expect(lou.button("Delete the conversation")).toHaveCount(0);
  await lou.button("Clear the history for me").click();
  await lou.button("Confirm").click();
  await expect(lou.texts).toHaveCount(0);
  expect(await stored(cluster, "kai", "club")).toEqual(["hello"]);
  await kai.page.getByText("Clear or delete").click();
  await kai.button("Clear the history for everybody").click();
  await kai.button("Confirm").click();
  await expect(kai.texts).toHaveCount(0);
  await kai.button("Delete the conversation").click();
  await kai.button("Confirm").click();
  for (const tab of [kai, lou]) await expect(tab.room("club")).toHaveCount(0);

  await cluster.run("conversation", "create", "--kind=direct", "--participant=lou", "--user=kai");
  await cluster.send("kai", "direct/kai/lou", ["psst"]);
  await lou.room("kai").click();
  await lou.button("Details").click();
  await lou.page.getByText("Clear or delete").click();
  await lou.button("Hide until the next message").click();
  await expect(lou.room("kai")).toHaveCount(0);
  await cluster.send("kai", "direct/kai/lou", ["again"]);
  await expect(lou.room("kai")).toContainText("again");
});

test("a reader of a channel with concealed subscribers sees why they cannot write", async ({ cluster, visit }) => {
  const create = "conversation create --kind=channel --id=news --conceal-subscribers --participant=pip --user=quo";
  await cluster.run(...create.split(" "));
  const pip = await visit("pip", { locale: "zh-CN", colorScheme: "dark" });
  await expect(pip.page.getByText("发言需要")).toBeVisible();
  await expect(pip.page.getByRole("alert")).toHaveCount(0);
});

test("a space is made, filters the list, and is browsed and joined", async ({ cluster, visit, connect }) => {
  for (const id of ["design", "board", "hobby"]) await group(cluster, id, "nel");
  const nel = await visit("nel");
  await nel.button("More").click();
  await nel.button("New space").click();
  await nel.page.getByLabel("Title").fill("Office");
  await nel.page.getByRole("checkbox", { name: "design" }).check();
  await nel.page.getByLabel("Participants of the space can join").check();
  await expectAccessible(nel.page);
  await nel.button("Create").click();
  await expect(nel.page.locator(".rooms strong")).toHaveCount(2);
  for (const title of ["Office", "design"]) await expect(nel.room(title)).toBeVisible();
  await nel.button("Details").click();
  await nel.button("Add conversations").click();
  await nel.page.getByRole("checkbox", { name: "board" }).check();
  await nel.button("Add").click();
  await expect(nel.room("board")).toBeVisible();
  await screenshot(nel.page, "space");
  await expectAccessible(nel.page);

  const owner = await connect("nel");
  const space = (await owner.list({})).conversations.find(({ space }) => space)?.conversation;
  await owner.addParticipant({ conversation: space, user: "oz" });
  const oz = await visit("oz", { viewport: PHONE });
  await oz.page.getByLabel("Space", { exact: true }).selectOption("Office");
  await oz.button("Browse").click();
  await oz.button("Join board").click();
  await expect(oz.page.getByRole("alert")).toContainText("not open to the space");
  await screenshot(oz.page, "browse-phone");
  await oz.button("Join design").click();
  await oz.say("I am in");
  await expect(nel.room("design")).toContainText("I am in");
  await nel.button("Remove design from the space").click();
  await expect(nel.room("design")).toHaveCount(0);
  await expect.poll(async () => (await owner.show({ conversation: "design" })).details?.openTo ?? "").toBe("");
  await nel.page.getByLabel("Space", { exact: true }).selectOption("All spaces");
  await expect(nel.room("hobby")).toBeVisible();
});

async function befriend(one: Client, other: Client): Promise<void> {
  await one.requestContact({ user: other.identity?.user });
  await other.requestContact({ user: one.identity?.user });
  for (const [client, user] of [
    [one, other.identity?.user],
    [other, one.identity?.user],
  ] as const)
    await expect
      .poll(async () => (await client.listContacts({ state: 1 })).contacts.map((contact) => contact.user))
      .toContain(user);
}

const seenBy = (posts: Posts): string[] =>
  posts.getSnapshot().flatMap(({ user, posts }) => posts.map(({ event }) => `${user}: ${text(event)}`));

test("posts are published, seen, answered and deleted", async ({ visit, connect }) => {
  await befriend(await connect("pam"), await connect("rex"));
  const [pam, rex] = [await visit("pam"), await visit("rex", { viewport: PHONE })];
  await pam.button("More").click();
  await pam.button("New post").click();
  await pam.page.getByLabel("Text").fill("Off to the sea");
  await expectAccessible(pam.page);
  await pam.button("Publish").click();
  await expect(pam.button("My posts")).toBeVisible();
  await pam.button("New post").click();
  const buffer = await pam.page.screenshot();
  await pam.page.getByLabel("Picture").setInputFiles({ name: "sea.png", mimeType: "image/png", buffer });
  await pam.button("Publish").click();
  await expect(pam.page.getByRole("dialog")).toHaveCount(0);

  await expect(rex.button("New posts of pam")).toBeVisible();
  await expect(rex.page.locator(".rooms button")).toHaveCount(0);
  await expect(rex.page).not.toHaveTitle(/^\(/);
  await screenshot(rex.page, "posts-phone");
  await rex.button("New posts of pam").click();
  await expect(rex.page.getByRole("dialog")).toContainText(/Off to the sea.*1 of 2/);
  await screenshot(rex.page, "post-phone");
  await expectAccessible(rex.page);
  await pam.button("My posts").click();
  await expect(pam.page.getByRole("region", { name: "Seen by" })).toContainText("rex");
  await pam.button("Next").click();
  await expect(pam.page.getByRole("region", { name: "Seen by" })).toContainText("Nobody");
  await rex.page.keyboard.press("ArrowRight");
  await expect(rex.page.locator(".post img").first()).toBeVisible();
  await expect(pam.page.getByRole("region", { name: "Seen by" })).toContainText("rex");
  await screenshot(pam.page, "post");
  await rex.page.getByLabel("Reply by direct message").fill("Enjoy!");
  await rex.button("Send").click();
  await pam.button("Delete the post").click();
  await pam.button("Confirm").click();
  await expect(rex.page.getByRole("dialog")).toContainText(/Off to the sea.*1 of 1/);
  await expect(pam.page.getByRole("dialog", { name: "Delete the post" })).toBeHidden();
  await pam.button("Close").click();
  await pam.room("rex").click();
  await expect(pam.message("Enjoy!")).toContainText("Reply to a post");
  await rex.page.reload();
  await expect(rex.button("Posts of pam")).toBeVisible();
});

test("the audience of posts is the contacts, under any policy", async ({ cluster, visit, connect }) => {
  const [sam, tia, uma, vic] = [await connect("sam"), await connect("tia"), await connect("uma"), await connect("vic")];
  const [ofSam, ofTia, ofUma] = [new Posts(sam), new Posts(tia), new Posts(uma)];
  // A stranger's channel with the marks of posts, in which sam is an owner.
  const { conversation: bait } = await vic.create({
    kind: ConversationKind.CHANNEL,
    concealSubscribers: true,
    historyFull: true,
    participants: ["sam", "tia"],
    roles: { sam: Role.OWNER },
    details: { picture: "stentor:posts" },
  });
  await vic.send(bait, { text: "buy", fields: { "stentor.post": "post" }, vanishAfterMs: 60_000n });
  await expect.poll(async () => (await sam.list({ archived: true })).conversations.length).toBe(1);
  await befriend(sam, tia);
  const setPolicy = (policy: object) => cluster.call("Admin/SetAppConfig", { config: { policy } });
  try {
    await setPolicy({ backendChoosesIds: true, addUsers: "REACH_CONTACTS", directMessages: "REACH_CONTACTS" });
    await ofSam.publish("one");
    await expect.poll(() => seenBy(ofTia)).toEqual(["sam: one"]);
    const conversation = ofTia.getSnapshot()[0]?.posts[0]?.conversation ?? "";
    expect(conversation).not.toBe(bait);
    await befriend(sam, uma);
    await ofSam.publish("two");
    await expect.poll(() => seenBy(ofUma)).toEqual(["sam: two"]);
    await expect(tia.listParticipants({ conversation })).rejects.toMatchObject({ reason: "PERMISSION_DENIED" });
    expect((await tia.history({ conversation })).events.map(({ subject }) => subject)).not.toContain("uma");
    await expect.poll(async () => (await tia.inbox({})).entries).toEqual([]);

    await sam.block({ user: "uma" });
    await expect.poll(() => seenBy(ofUma)).toEqual([]);
    await expect.poll(async () => (await sam.show({ conversation })).participants).toBe(2);
    await ofSam.publish("three", 5_000);
    await expect.poll(() => seenBy(ofTia)).toEqual(["sam: one", "sam: two", "sam: three"]);
    await expect.poll(() => seenBy(ofTia)).toEqual(["sam: one", "sam: two"]);
    await tia.removeContact({ user: "sam" });
    await expect.poll(() => seenBy(ofTia)).toEqual([]);
    await expect.poll(async () => (await sam.show({ conversation })).participants).toBe(1);

    await setPolicy({ backendCreatesChannels: true });
    const isRefused = (): Promise<boolean> =>
      vic.create({ kind: ConversationKind.CHANNEL }).then(
        () => false,
        () => true,
      );
    await expect.poll(isRefused).toBe(true);
    const wes = await visit("wes");
    await wes.button("More").click();
    await wes.button("New post").click();
    await wes.page.getByLabel("Text").fill("hello");
    await wes.button("Publish").click();
    await expect(wes.page.getByRole("alert")).toContainText("only the backend creates channels");
    await expect(wes.page.getByLabel("Text")).toHaveValue("hello");
    await ofSam.publish("a channel that exists stays in use");
  } finally {
    await setPolicy({});
  }
});

test("posts are found without a list of all conversations", async ({ connect }) => {
  const [yan, zoe] = [await connect("yan"), await connect("zoe")];
  await befriend(yan, zoe);
  await new Posts(yan).publish("hello");
  const [list, asked] = [zoe.list.bind(zoe), new Set<boolean | undefined>()];
  Object.assign(zoe, {
    list: (request: { archived?: boolean }) => asked.add(request.archived) && list(request),
  });
  // The first store finds the channel in the inbox, and archives it for the second.
  for (const _ of ["inbox", "archive"]) {
    await expect.poll(async () => (await list({})).conversations.some(isPostsChannel)).toBe(true);
    const posts = new Posts(zoe);
    await expect.poll(() => seenBy(posts)).toEqual(["yan: hello"]);
    await expect.poll(async () => (await list({ archived: true })).conversations.length).toBe(1);
    posts.close();
  }
  expect([...asked]).toEqual([true]);
});
