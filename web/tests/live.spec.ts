// Live rooms in the chat: watching, commenting and moderating without joining.

import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { expect, type Page } from "@playwright/test";
import { ConversationKind, LiveRoom, text } from "../../clients/web/src/node.js";
import { ROOT } from "./support/docs.js";
import { listen } from "./support/loopback.js";
import { expectAccessible } from "./support/pages.js";
import { test } from "./support/users.js";

async function comment(page: Page, text: string): Promise<void> {
  await page.getByRole("textbox", { name: "Comment" }).fill(text);
  await page.getByRole("button", { name: "Send", exact: true }).click();
}

test("a viewer comments and applauds without joining, and a moderator removes and bans", async ({ connect, visit }) => {
  const owner = await connect("liv");
  const [conversation, details, permissions] = ["arena", { title: "Arena" }, { public: true, live: true }];
  await owner.create({ conversation, kind: ConversationKind.CHANNEL, details, permissions });
  const { page: liv } = await visit("liv", { more: "live=arena" });
  const { page: vic } = await visit("vic", { more: "live=arena" });
  const comments = (page: Page) => page.getByRole("list", { name: "Comments" }).getByRole("listitem");

  await expect(vic.getByText("Nobody has commented yet.")).toBeVisible();
  await comment(vic, "<b>go</b>");
  await expect(comments(liv)).toHaveText(["vic <b>go</b>"]);
  await expect(vic.getByText(/^[23] watching$/)).toBeVisible();
  await vic.getByRole("button", { name: "Love 0" }).click();
  await expect(liv.getByRole("button", { name: "Love 1" })).toBeVisible();
  await expectAccessible(vic);
  expect((await (await connect("vic")).list({})).conversations).toEqual([]);

  await liv.getByRole("button", { name: "Actions for the comment of vic" }).click();
  await liv.getByRole("button", { name: "Delete", exact: true }).click();
  await expect(comments(vic)).toHaveCount(0);
  await comment(vic, "again");
  await liv.getByRole("button", { name: "Actions for the comment of vic" }).click();
  await liv.getByRole("button", { name: "Mute for an hour" }).click();
  const muted = async () => (await owner.listMutes({ conversation })).mutes.map(({ user }) => user);
  await expect.poll(muted).toEqual(["vic"]);
  await liv.getByRole("button", { name: "Actions for the comment of vic" }).click();
  await liv.getByRole("button", { name: "Ban", exact: true }).click();
  await expect(vic.getByRole("alert")).toContainText(/banned/i);
  await expect(comments(vic)).toHaveCount(0);
});

test("the example page shows a live room to a viewer and to a participant", async ({
  cluster,
  connect,
  newBrowser,
}) => {
  const [html = "", script = ""] = ["index.html", "room.js"].map((name) =>
    readFileSync(join(ROOT, "examples/live-room", name), "utf8"),
  );
  expect((html + script).split("\n").length).toBeLessThan(150);
  const served = html.replace("http://GATEWAY", cluster.url());
  const server = createServer(({ url }, response) => {
    const [type, content] = url === "/room.js" ? ["text/javascript", script] : ["text/html", served];
    response.setHeader("content-type", type).end(content);
  });
  const [port, owner, conversation] = [await listen(server.unref()), await connect("eve"), "stage"];
  const permissions = { public: true, live: true };
  await owner.create({ conversation, kind: ConversationKind.CHANNEL, details: { title: "Stage" }, permissions });
  const { seq } = await owner.send(conversation, "welcome");
  const open = async (user: string): Promise<Page> => {
    const page = await (await newBrowser()).newPage();
    // A link cannot name the gateway.
    await page.goto(
      `http://localhost:${port}/#url=http://localhost:${port}&token=${await cluster.token(user)}&room=stage`,
    );
    await expect(page.getByRole("listitem")).toHaveText(["eve welcome"]);
    return page;
  };
  const [viewer, host] = [await open("vera"), await open("eve")];
  await expect(viewer.getByRole("heading")).toHaveText("Stage");
  await expect(viewer.getByText(/^[23] watching$/)).toBeVisible();
  await comment(viewer, "<b>hi</b>");
  await owner.delete({ conversation, seq });
  for (const page of [viewer, host]) await expect(page.getByRole("listitem")).toHaveText(["vera <b>hi</b>"]);
  await viewer.getByRole("button", { name: "👏 0" }).click();
  await expect(host.getByRole("button", { name: "👏 1" })).toBeVisible();
  server.close();
});

test("a room that is closed and opened in quick turns stays live", async ({ connect }) => {
  const [owner, viewer, conversation] = [await connect("lou"), await connect("val"), "revolving"];
  await owner.create({ conversation, kind: ConversationKind.CHANNEL, permissions: { public: true, live: true } });
  for (let turn = 0; turn < 16; turn++) {
    for (let times = turn % 4; times > 0; times--) (await LiveRoom.open(viewer, conversation)).close();
    const room = await LiveRoom.open(viewer, conversation);
    await expect.poll(() => room.isLoaded).toBe(true);
    await owner.send(conversation, { text: `${turn}` });
    await expect.poll(() => room.events.map(text)).toContain(`${turn}`);
    room.close();
  }
});
