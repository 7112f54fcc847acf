// The controls of messages: threads, links, forwarding, who reacted, and scheduled, saved and vanishing messages.

import { expect, type Locator } from "@playwright/test";
import { EntityKind, inThread, messageOf, Restriction, uploadFile } from "../../clients/web/src/node.js";
import { group, numbered, stored, Tab } from "./support/chat.js";
import { expectAccessible, PHONE, screenshot } from "./support/pages.js";
import { test } from "./support/users.js";

const replies = ({ page }: Tab): Locator => page.getByRole("region", { name: "Replies" });
const mention = (user: string): { text: string; entities: object[] } => ({
  text: `@${user} look`,
  entities: [{ kind: EntityKind.MENTION, start: 0, length: user.length + 1, value: user }],
});

test("thread replies stay out of the main list, and are found there", async ({ cluster, visit, connect }) => {
  await group(cluster, "plans", "ana", "bo");
  const bo = await connect("bo");
  const { seq: root } = await bo.send("plans", "where to go?");
  const ana = await visit("ana");
  await ana.act("where to go?", "Open thread");
  const box = ana.page.getByLabel("Reply in thread");
  await box.fill("north");
  await box.press("Enter");
  await ana.page.getByLabel("Also send to the conversation").check();
  await box.fill("decided");
  await box.press("Enter");
  await expect(ana.page.getByLabel("Also send to the conversation")).not.toBeChecked();
  // The page writes a message to its outbox first, so the next sender could overtake it.
  await expect.poll(() => stored(cluster, "bo", "plans")).toContain("decided");
  const { seq: wrong } = await bo.send("plans", inThread(root, { text: "wrong" }));
  await bo.edit({ conversation: "plans", seq: wrong, text: "still wrong" });
  await expect(replies(ana).locator(".text")).toHaveText(["where to go?", "north", "decided", "still wrong"]);
  await expect(ana.texts).toHaveText(["where to go?", "decided"]);
  await screenshot(ana.page, "thread");
  await expectAccessible(ana.page);
  await bo.delete({ conversation: "plans", seq: wrong });
  await ana.button("Close").click();

  await bo.send("plans", inThread(root, mention("ana")));
  await expect(ana.button("3 replies, 1 new")).toBeVisible();
  await expect(ana.room("plans")).not.toContainText("unread");
  await ana.page.reload();
  await expect(ana.texts).toHaveText(["where to go?", "decided"]);
  await screenshot(ana.page, "thread-unread");
  await ana.button("You were mentioned in a thread").click();
  await expect(replies(ana).locator(".linked")).toContainText("@ana look");
  await expect(ana.button("3 replies")).toBeVisible();
  await ana.button("Close").click();
  await expect(ana.button("You were mentioned in a thread")).toHaveCount(0);
  await bo.send("plans", inThread(root, { text: "one more" }));
  await ana.button("Mark all threads as read").click();
  await expect(ana.button("4 replies")).toBeVisible();
  await ana.button("Threads").click();
  await expect(ana.page.getByRole("region", { name: "Threads" })).toContainText("one more");

  // A newcomer does not see the thread's first message.
  await cluster.run("conversation", "add", "plans", "cal", "--user=ana");
  await bo.send("plans", inThread(root, { text: "welcome" }));
  const cal = await visit("cal");
  await cal.button("New replies in 1 thread").click();
  await expect(replies(cal).locator(".text")).toHaveText(["welcome"]);
  await expect(cal.room("plans")).not.toContainText("unread");
});

test("a long thread hides neither the main list nor a mention, and links lead into it", { tag: "@soak" }, async ({
  cluster,
  visit,
  connect,
  newBrowser,
}) => {
  await group(cluster, "deep", "cy", "di", "fay");
  const di = await connect("di");
  const { seq: old } = await di.send("deep", "long ago");
  await cluster.send("di", "deep", numbered("line", 200));
  const { seq: root } = await di.send("deep", "topic");
  await di.send("deep", inThread(root, mention("cy")));
  const sent = await Promise.all(numbered("reply", 2_000).map((text) => di.send("deep", inThread(root, { text }))));
  const link = (seq: bigint | undefined): string => `${cluster.url()}/chat/#open=deep&seq=${seq}`;
  const { seq: gone } = await di.send("deep", "gone");
  await di.delete({ conversation: "deep", seq: gone });
  await di.send("deep", `${link(old)} ${link(sent[99]?.seq)} ${link(sent[999]?.seq)} ${link(gone)}`);

  const cy = await visit("cy");
  await cy.button("Go to the newest message").click();
  await expect(cy.message("topic")).toContainText("2,001 replies");
  await expect(cy.room("deep")).not.toContainText("unread");
  await cy.button("You were mentioned in a thread").click();
  await expect(replies(cy).locator(".linked")).toContainText("@cy look");
  await cy.page.evaluate("globalThis.isSamePage = true");
  for (const at of [99, 999]) {
    await cy.page.getByRole("link", { name: link(sent[at]?.seq), exact: true }).click();
    await expect(replies(cy).locator(".linked .text")).toHaveText(`reply ${at + 1}`);
    await expect(replies(cy).locator(".linked")).toBeInViewport();
  }
  await cy.page.getByRole("link", { name: link(gone), exact: true }).click();
  await expect(cy.page.getByRole("alert")).toHaveText("The linked message was deleted.");
  await cy.page.getByRole("link", { name: link(old), exact: true }).click();
  await expect(cy.message("long ago")).toBeInViewport();
  await expect(cy.message("long ago")).toHaveClass(/linked/);
  expect(await cy.page.evaluate("globalThis.isSamePage")).toBe(true);
  await cy.page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await cy.act("long ago", "Copy link");
  await expect.poll(() => cy.page.evaluate(() => navigator.clipboard.readText())).toBe(link(old));

  const phone = await Tab.open(await newBrowser({ viewport: PHONE }), link(sent[499]?.seq));
  await phone.page.getByLabel("Token").fill(await cluster.token("cy", "phone"));
  await phone.button("Sign in").click();
  await expect(replies(phone).locator(".linked .text")).toHaveText("reply 500");
  await expect(replies(phone).locator(".linked")).toBeInViewport();
  await screenshot(phone.page, "link-phone");
  const unread = await visit("fay", { more: `open=deep&seq=${root}` });
  await expect(unread.message("topic")).toBeInViewport();
  await expect(unread.message("topic")).toBeFocused();
  const stranger = await visit("ed", { more: `open=deep&seq=${old}` });
  await expect(stranger.page.getByRole("alert")).toContainText("that you are not in");
  await cluster.run("conversation", "add", "deep", "ed", "--user=cy");
  await stranger.page.goto(link(old));
  await expect(stranger.page.getByRole("alert")).toContainText("before you joined");
});

test("forwarding, who reacted and voted, saving, and deleting for oneself", async ({ cluster, visit, connect }) => {
  for (const id of ["left", "right", "source"]) await group(cluster, id, "flo", "gil", "hu");
  const [gil, hu] = [await connect("gil"), await connect("hu")];
  const file = await uploadFile(gil, "source", new File(["agenda"], "agenda.txt"));
  const { text, entities } = mention("hu");
  const bold = { kind: EntityKind.BOLD, start: 4, length: 4 };
  const { seq } = await gil.send("source", { text, entities: [...entities, bold], files: [file.id] });
  const poll = await gil.send("source", messageOf({ type: "poll", question: "When?", options: ["now", "later"] }));
  await gil.send("source", { text: "fleeting", vanishAfterMs: 3_600_000n });
  await hu.vote({ conversation: "source", seq: poll.seq, choices: [1] });
  for (const reaction of numbered("r", 26))
    for (const client of [gil, hu]) await client.react({ conversation: "source", seq, reaction });
  const flo = await visit("flo", { more: "open=source" });
  const dialog = flo.page.getByRole("dialog");
  await flo.act("look", "Who reacted");
  await expect(dialog.getByRole("listitem")).toHaveCount(50);
  await flo.button("Show more").click();
  await expect(dialog.getByRole("listitem")).toHaveCount(52);
  await dialog.getByRole("button", { name: "r 1 2", exact: true }).click();
  await expect(dialog.getByRole("listitem")).toHaveText([/gil/, /hu/]);
  await expectAccessible(flo.page);
  await flo.button("Close").click();
  await flo.act("When?", "Who voted");
  await expect(dialog.getByRole("listitem")).toHaveText([/hu.*later/]);
  await screenshot(flo.page, "voters");
  await flo.button("Close").click();
  await flo.act("When?", "More reactions");
  await flo.page.getByLabel("Find an emoji").fill("unicorn");
  await dialog.getByRole("button", { name: "unicorn" }).first().click();
  await expect(flo.button("🦄 1")).toBeVisible();
  await flo.message("fleeting").getByRole("button", { name: "Message actions" }).click();
  await expect(flo.button("Copy link")).toBeVisible();
  await expect(flo.button("Forward")).toHaveCount(0);
  await screenshot(flo.page, "menu");
  await flo.page.keyboard.press("Escape");

  await flo.act("look", "Forward");
  for (const name of ["left", "right"]) await dialog.getByRole("checkbox", { name }).check();
  await screenshot(flo.page, "forward");
  await expectAccessible(flo.page);
  await flo.button("Forward").click();
  await flo.act("When?", "Save for later");
  await flo.room("left").click();
  await expect(flo.message("look")).toContainText(/Forwarded from .gil/);
  await expect(flo.message("look").locator(".text strong")).toHaveText("look");
  await expect.poll(() => stored(cluster, "hu", "right")).toEqual([text]);
  const mentioning = (await hu.list({})).conversations.filter(({ mentions }) => mentions.length);
  expect(mentioning.map(({ conversation }) => conversation).filter((id) => id !== "source")).toEqual([]);
  await gil.delete({ conversation: "source", seq });
  const [copy] = (await hu.history({ conversation: "right", messagesOnly: true })).events;
  const { files } = await hu.getFiles({ conversation: "right", ids: copy?.files.map(({ id }) => id) });
  expect(files.map(({ name }) => name)).toEqual(["agenda.txt"]);

  await flo.act("look", "Save for later");
  await expect(flo.message("look").getByRole("img", { name: "Saved" })).toBeVisible();
  await flo.button("More").click();
  await flo.button("Saved messages").click();
  await expect(dialog.getByRole("listitem")).toHaveText([/left.*look/, /source.*When\?/]);
  await screenshot(flo.page, "saved");
  await expectAccessible(flo.page);
  await flo.button("Remove from saved").first().click();
  await expect(dialog.getByRole("listitem")).toHaveCount(1);
  await dialog.getByRole("button", { name: "When?" }).click();
  await expect(flo.message("When?")).toHaveClass(/linked/);
  await flo.act("fleeting", "Delete");
  await flo.button("Delete for me").click();
  await expect(flo.message("fleeting")).toHaveCount(0);
  expect(await stored(cluster, "hu", "source")).toContain("fleeting");
});

/** Sets the timer of the open conversation, and sends a message under it. */
async function sendUnderTimer(jay: Tab): Promise<void> {
  await jay.button("Details").click();
  await jay.page.getByText("Vanishing messages", { exact: true }).click();
  await jay.page.getByLabel("Vanish after").selectOption("5 seconds");
  await jay.page.getByLabel("Count from the first reading").check();
  await jay.button("Set the timer").click();
  await expect(jay.page.getByText("Messages vanish 5 seconds after they are read.")).toBeVisible();
  await jay.say("once read");
  await expect(jay.message("once read").getByRole("img", { name: "Vanishes" })).toBeVisible();
  await screenshot(jay.page, "vanishing");
}

test("scheduled and vanishing messages", async ({ cluster, visit, connect }) => {
  await group(cluster, "later", "ira", "jay");
  await group(cluster, "brief", "jay", "ira");
  const ira = await connect("ira");
  const jay = await visit("jay", { more: "open=brief", timezoneId: "Asia/Kathmandu" });
  await sendUnderTimer(jay);
  ira.read("brief", (await ira.show({ conversation: "brief", linearizable: true })).head);

  await jay.room("later").click();
  await jay.button("Send later or with a timer").click();
  await jay.button("Make the next message vanish").click();
  await jay.page.getByLabel("Vanish after").selectOption("5 seconds");
  await jay.button("Apply").click();
  await expect(jay.page.getByText("The next message vanishes 5 seconds after it is sent.")).toBeVisible();
  await jay.say("fleeting");
  await jay.act("fleeting", "Reply");
  await jay.say("lasting");
  await expect(jay.texts).toHaveText(["fleeting", "lasting"]);
  for (const words of ["first", "second"]) {
    await jay.box.fill(words);
    await jay.button("Send later or with a timer").click();
    await jay.button("Send later").click();
    await jay.page.getByLabel("Date and time").fill("2020-01-01T10:00");
    await jay.button("Schedule").click();
    await expect(jay.page.getByRole("alert")).toHaveText("Choose a time in the future.");
    await jay.button("In an hour").click();
    await screenshot(jay.page, "schedule");
    await jay.button("Schedule").click();
    await expect(jay.box).toHaveValue("");
  }
  const other = await connect("jay");
  const [waiting] = (await other.listScheduled({ conversation: "later" })).messages;
  expect(Math.abs(Number(waiting?.atMs) - Date.now() - 3_600_000)).toBeLessThan(180_000);
  await jay.button("2 scheduled messages").click();
  await expectAccessible(jay.page);
  await jay.button("Send now").first().click();
  await expect(jay.button("1 scheduled message")).toBeVisible();
  await jay.button("Cancel sending").click();
  await expect(jay.page.getByText("No messages are scheduled.")).toBeVisible();
  await expect(jay.list).not.toContainText("fleeting");
  await expect(jay.texts).toHaveText(["This message was deleted", "lasting", "first"]);
  const { id: file } = await uploadFile(other, "later", new File(["minutes"], "minutes.txt"));
  const root = BigInt((await jay.message("lasting").getAttribute("data-seq")) ?? 0);
  const message = { ...inThread(root, { files: [file] }), conversation: "later", clientId: "" };
  await other.schedule({ message, atMs: BigInt(Date.now() + 3_600_000) });
  await jay.page.reload();
  await jay.button("1 scheduled message").click();
  await jay.button("Send now").click();
  await jay.message("lasting").getByRole("button", { name: "1 reply" }).click();
  await expect(replies(jay).locator("[data-seq]", { hasText: "minutes.txt" })).toBeVisible();
  await expect(jay.list).not.toContainText("minutes.txt");

  await other.schedule({ message: { conversation: "later", text: "too late" }, atMs: BigInt(Date.now() + 4_000) });
  await ira.restrict({ conversation: "later", user: "jay", restriction: Restriction.MUTE });
  await jay.page.reload();
  await jay.button("1 scheduled message could not be sent").click();
  await expect(jay.page.getByRole("region", { name: "Scheduled messages" })).toContainText(/too late.*You were muted/);
  await screenshot(jay.page, "scheduled");
  await jay.room("brief").click();
  await expect(jay.list).toContainText("turned vanishing messages on");
  await expect(jay.page.locator("#app")).not.toContainText("once read");
});
