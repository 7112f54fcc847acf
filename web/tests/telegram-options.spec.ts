// The Bot API's options about privacy, access and money, and the methods that manage a bot, its media and its groups.

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { expect } from "@playwright/test";
import { BotWorld, until } from "./support/bot-world.js";
import { numbered, test } from "./support/chat.js";
import { listen } from "./support/loopback.js";
import { checkResults, scopes } from "./support/telegram/bots.js";
import { fails, form, PIXEL, pair, take } from "./support/telegram/calls.js";

const MANAGER = { scopes: scopes("SEND", "RECEIVE", "FILES", "MANAGE", "PAYMENTS") };
let world: BotWorld;

test.beforeEach(({ cluster }) => {
  world = new BotWorld(cluster);
});
test.afterEach(() => world.stop());
test.afterAll(checkResults);

/** The group `NAME` of the user `NAME`, with the bot as an admin and the user `guest` as a member. */
async function club(name: string) {
  const [it, guest] = await Promise.all([pair(world, name, MANAGER), world.user("guest")]);
  await world.group(it.user, name, "guest");
  await it.user("Conversations/AddParticipant", { conversation: name, user: `${name}_bot`, role: "ROLE_ADMIN" });
  await take(it.bot, 2);
  await guest("Messages/Send", { conversation: name, text: "/hello" });
  const [{ message }] = await take(it.bot, 1);
  return { ...it, direct: it.chat_id, conversation: name, chat_id: message.chat.id, guest, user_id: message.from.id };
}

test("an option that cannot be honoured is refused", async () => {
  const { bot, chat_id, user, conversation } = await pair(world, "ida", MANAGER);
  const invoice = { chat_id, title: "t", payload: "p", currency: "eur", prices: [{ label: "l", amount: 1 }] };
  const text = { chat_id, text: "x" };
  for (const [method, params, option] of [
    ["sendMessage", text, { protect_content: true }],
    ["sendMessage", text, { ephemeral_message_parameters: { receiver_user_id: chat_id } }],
    ["sendMessage", text, { reply_parameters: { message_id: 3, chat_id: "@other" } }],
    ["sendMediaGroup", { chat_id }, { media: [{ type: "photo", media: "x", has_spoiler: true }] }],
    ["sendPoll", { chat_id, question: "?", options: ["a"] }, { hide_results_until_closes: true }],
    ["sendInvoice", invoice, { max_tip_amount: 100 }],
    ["sendInvoice", invoice, { provider_token: "1:TEST:2" }],
    ["setWebhook", { url: "https://bot.example" }, { ip_address: "192.0.2.1" }],
  ] as const) {
    await fails(bot(method, { ...params, ...option }), 400, "is not supported");
  }
  expect((await user("Messages/History", { conversation })).events.at(-1).text).toBe("/start");
  await bot("setMyCommands", { commands: [{ command: "login", description: "Signs in", is_ephemeral: true }] });
  expect((await user("Bots/ListInConversation", { conversation })).bots).toMatchObject([
    { commands: [{ private: true }] },
  ]);
  const defaults = { protect_content: false, max_tip_amount: 0, suggested_tip_amounts: [] };
  expect(await bot("sendInvoice", { ...invoice, ...defaults })).toMatchObject({ invoice: { currency: "EUR" } });
});

test("no user and no bot learns who has voted in an anonymous poll", async ({ visit }) => {
  const { bot, chat_id, user, guest, conversation, token } = await club("jon");
  const tab = await visit("jon", { more: `open=${conversation}` });
  const { message_id: seq, poll } = await bot("sendPoll", { chat_id, question: "Raise?", options: ["yes", "no"] });
  expect(poll.is_anonymous).toBe(true);
  await expect(tab.page.getByRole("group", { name: "Raise?" })).toContainText("Anonymous");
  await guest("Messages/Vote", { conversation, seq, choices: [1] });
  await expect(tab.page.getByRole("button", { name: "no 1 vote" })).toBeVisible();
  const native = await world.caller(token)("Bots/GetUpdates", { waitMs: 50_000 });
  const updates = await take(bot, 1);
  expect(updates).toMatchObject([{ poll: { total_voter_count: 1, options: [{}, { voter_count: 1 }] } }]);
  const history = (as: typeof user) => as("Messages/History", { conversation, afterSeq: seq });
  const [seen, listed] = [await history(user), await user("Messages/ListReactions", { conversation, seq })];
  expect(seen.events).toMatchObject([{ relation: "RELATION_VOTED", anonymous: true }]);
  expect(JSON.stringify([seen, listed, native, updates])).not.toMatch(/guest|"choices"/);
  expect((await history(guest)).events).toMatchObject([{ sender: "guest", choices: [1] }]);
  expect(await user("Messages/Vote", { conversation, seq, user: "guest" })).toEqual({ reason: "PERMISSION_DENIED" });

  await guest("Messages/Vote", { conversation, seq });
  const body = btoa(JSON.stringify({ question: "Raise?", options: ["yes", "no"] }));
  const open = { conversation, seq, body, contentType: "application/vnd.stentor.poll+json" };
  expect(await world.caller(token)("Messages/Edit", open)).toEqual({ reason: "BAD_KIND" });
  await take(bot, 1);

  const quiz = { chat_id, question: "2+2?", options: ["4", "5"], type: "quiz", is_anonymous: false };
  const vote = { conversation, seq: (await bot("sendPoll", quiz)).message_id };
  await guest("Messages/Vote", { ...vote, choices: [1] });
  expect(await guest("Messages/Vote", { ...vote, choices: [0] })).toEqual({ reason: "BAD_VOTE" });
  expect(await take(bot, 2)).toMatchObject([{ poll: {} }, { poll_answer: { user: { username: "guest" } } }]);
});

test("a bot manages roles, permissions, links and join requests", async () => {
  const { bot, chat_id, user_id, user, guest, conversation } = await club("kim");
  const [member, send] = [{ chat_id, user_id }, () => guest("Messages/Send", { conversation, text: "x" })];
  const status = async () => (await bot("getChatMember", member)).status;
  await bot("getUpdates", { allowed_updates: ["chat_member", "chat_join_request"] });
  await fails(bot("promoteChatMember", { ...member, can_delete_messages: true }), 400, "an administrator has all");
  const names = [
    "delete_messages",
    "restrict_members",
    "promote_members",
    "change_info",
    "invite_users",
    "pin_messages",
  ];
  await bot("promoteChatMember", { ...member, ...Object.fromEntries(names.map((name) => [`can_${name}`, true])) });
  expect(await take(bot, 1)).toMatchObject([{ chat_member: { new_chat_member: { status: "administrator" } } }]);
  await bot("promoteChatMember", member);
  expect(await take(bot, 1)).toMatchObject([{ chat_member: { new_chat_member: { status: "member" } } }]);

  await bot("restrictChatMember", { ...member, permissions: {}, until_date: Date.now() / 1_000 + 600.0001 });
  const textOnly = { can_send_messages: true, can_send_photos: false };
  await fails(bot("restrictChatMember", { ...member, permissions: textOnly }), 400, "can_send_photos");
  expect([await status(), await send()]).toEqual(["restricted", { reason: "MUTED" }]);
  await bot("restrictChatMember", { ...member, permissions: { can_send_messages: true } });
  await bot("setChatPermissions", { chat_id, permissions: { can_invite_users: true } });
  expect([await status(), await send()]).toEqual(["member", { reason: "PERMISSION_DENIED" }]);
  expect((await bot("getChat", { chat_id })).permissions).toMatchObject({
    can_send_messages: false,
    can_invite_users: true,
  });

  const lea = await world.user("lea");
  const join = (address: string) => lea("Conversations/Join", { token: new URL(address).hash.replace("#join=", "") });
  const replaced = await bot("exportChatInviteLink", { chat_id });
  const expire_date = Math.floor(Date.now() / 1_000) + 3_600;
  const link = await bot("createChatInviteLink", { chat_id, creates_join_request: true, expire_date });
  expect(Math.abs(link.expire_date - expire_date)).toBeLessThan(30);
  const primary = await bot("exportChatInviteLink", { chat_id });
  expect(await bot("revokeChatInviteLink", { chat_id, invite_link: primary })).toMatchObject({ is_revoked: true });
  for (const address of [replaced, primary]) expect(await join(address)).toEqual({ reason: "UNKNOWN_LINK" });
  for (const method of ["declineChatJoinRequest", "approveChatJoinRequest"]) {
    expect(await join(link.invite_link)).toMatchObject({ waiting: true });
    const [{ chat_join_request: request }] = await take(bot, 1);
    expect(await bot("sendMessage", { chat_id: request.user_chat_id, text: "2+2?" })).toHaveProperty("message_id");
    expect(await bot(method, { chat_id, user_id: request.from.id })).toBe(true);
    await fails(bot(method, { chat_id, user_id: request.from.id }), 400, "HIDE_REQUESTER_MISSING");
  }
  expect(await take(bot, 1)).toMatchObject([{ chat_member: { new_chat_member: { user: { username: "lea" } } } }]);
  expect(await bot("getChatMembersCount", { chat_id })).toBe(4);

  for (const text of ["a", "b"]) {
    await bot("pinChatMessage", { chat_id, message_id: (await bot("sendMessage", { chat_id, text })).message_id });
  }
  await bot("unpinAllChatMessages", { chat_id });
  expect(await user("Messages/ListPins", { conversation })).toEqual({});
  await fails(bot("setChatPhoto", form({ chat_id, photo: new File(["no picture"], "a.png") })), 400, "");
  const photo = new File([PIXEL, Buffer.alloc(100_000)], "large.gif");
  expect(await bot("setChatPhoto", form({ chat_id, photo }))).toBe(true);
  expect(await user("Conversations/GetAvatar", { conversation })).toHaveProperty("image");
  expect(await bot("deleteChatPhoto", { chat_id })).toBe(true);
});

test("a support bot relays with origins, and hears of reactions", async () => {
  const { bot, chat_id, direct, say, user, guest, conversation, user_id } = await club("max");
  await bot("getUpdates", { allowed_updates: ["message", "message_reaction"] });
  await user("Users/UpdateProfile", { profile: { name: "Max", fields: { language: "de" } } });
  const message_id = await say("late", { fields: { "stentor.forwarded_from": "guest" } });
  const [{ message: question }] = await take(bot, 1);
  expect(question).toMatchObject({ from: { language_code: "de" }, forward_origin: { type: "hidden_user" } });
  const forward = await bot("forwardMessage", { chat_id, from_chat_id: direct, message_id });
  await guest("Messages/Send", { conversation, text: "tomorrow", replyTo: forward.message_id });
  const [{ message: reply }] = await take(bot, 1);
  for (const it of [forward, reply.reply_to_message]) {
    expect(it.forward_origin.sender_user).toMatchObject({ id: direct, first_name: "Max" });
  }
  const hidden = Number((await guest("Messages/Send", { conversation, text: "between us" })).seq);
  const copies = { chat_id: direct, from_chat_id: chat_id, message_ids: [reply.message_id, hidden] };
  expect(await bot("copyMessages", copies)).toHaveLength(1);

  const react = (seq: number, remove: boolean) =>
    guest("Messages/React", { conversation, seq, reaction: "👍", remove });
  await react(hidden, false);
  for (const remove of [false, true]) await react(forward.message_id, remove);
  const [thumb, about] = [[{ type: "emoji", emoji: "👍" }], { message_id: forward.message_id }];
  expect(await take(bot, 2)).toMatchObject([
    { message_reaction: { ...about, old_reaction: [], new_reaction: thumb } },
    { message_reaction: { ...about, old_reaction: thumb, new_reaction: [] } },
  ]);
  const seq = forward.message_id;
  for (const as of [guest, user]) await as("Messages/React", { conversation, seq, reaction: "👎" });
  await react(seq, false);
  expect(await bot("deleteMessageReaction", { chat_id, message_id: seq, user_id })).toBe(true);
  expect((await user("Messages/ListReactions", { conversation, seq })).reactions).toMatchObject([{ user: "max" }]);
  expect(await bot("deleteMessage", { chat_id: direct, message_id })).toBe(true);
  await fails(bot("forwardMessage", { chat_id, from_chat_id: direct, message_id }), 400, "not found");
});

test("media, live locations and the largest keyboard are edited, and the chat follows", async ({ cluster, visit }) => {
  const { bot, chat_id, conversation } = await pair(world, "ned");
  const tab = await visit("ned", { more: `open=${conversation}` });
  const sent = await bot("sendDocument", form({ chat_id, document: new File(["old"], "old.txt") }));
  await expect(tab.list.getByText("old.txt")).toBeVisible();
  const it = { chat_id, message_id: sent.message_id };
  const media = JSON.stringify({ type: "document", media: "attach://new", caption: "New" });
  const edited = await bot("editMessageMedia", form({ ...it, media, new: new File([PIXEL], "new.bin") }));
  expect(edited).toMatchObject({ caption: "New", document: { file_name: "new.bin" } });
  expect(await bot("getFile", sent.document), "bots send a replaced file again").toHaveProperty("file_path");

  const button = (n: number) => ({ text: `Day number ${n}`, callback_data: `${n}`.padStart(64, "0") });
  const inline_keyboard = Array.from({ length: 20 }, (_, row) => [0, 1, 2, 3, 4].map((at) => button(5 * row + at)));
  await bot("editMessageCaption", { ...it, reply_markup: { inline_keyboard } });
  await tab.button("Day number 99").click();
  await expect(tab.list.getByText("new.bin")).toBeVisible();
  const [{ callback_query: press }] = await take(bot, 1);
  expect(press).toMatchObject({ data: button(99).callback_data, message: { reply_markup: { inline_keyboard } } });
  expect(press.message.document.file_id).toBe(edited.document.file_id);
  const exported = join(cluster.dir, "ned.jsonl");
  await cluster.run("admin", "export", exported, "--user", "ned");
  expect(readFileSync(exported, "utf8").match(/"name":"(old|new)\.\w+"/g)).toEqual(['"name":"new.bin"']);
  await cluster.run("admin", "import", exported);
  await bot("deleteMessage", it);
  for (const { document } of [sent, edited]) await fails(bot("getFile", document), 400, "invalid file_id");

  const keyboard = Array.from({ length: 30 }, (_, y) => Array.from({ length: 10 }, (_, x) => `Seat ${10 * y + x}`));
  await bot("sendMessage", { chat_id, text: "Which seat?", reply_markup: { keyboard } });
  await tab.button("Seat 299").click();
  expect(await take(bot, 1)).toMatchObject([{ message: { text: "Seat 299" } }]);

  const live = await bot("sendLocation", { chat_id, latitude: 1, longitude: 2, live_period: 600 });
  const move = { chat_id, message_id: live.message_id, latitude: 3, longitude: 4 };
  expect(live.location.live_period).toBeGreaterThan(500);
  expect((await bot("editMessageLiveLocation", move)).location).toMatchObject({
    latitude: 3,
    live_period: expect.any(Number),
  });
  expect((await bot("stopMessageLiveLocation", move)).location).toEqual({ latitude: 3, longitude: 4 });
  await fails(bot("editMessageLiveLocation", move), 400, "message can't be edited");
  expect((await bot("sendDice", { chat_id, emoji: "🏀" })).dice).toEqual({ emoji: "🏀", value: expect.any(Number) });
  const { animation } = await bot("sendAnimation", form({ chat_id, animation: new File([PIXEL], "a.gif") }));
  expect(await bot("sendAnimation", { chat_id, animation: animation.file_id })).toMatchObject({
    animation: { width: 1 },
  });
  for (const kind of ["voice", "audio", "video", "sticker"]) {
    const method = `send${kind[0]?.toUpperCase()}${kind.slice(1)}`;
    expect(await bot(method, form({ chat_id, [kind]: new File([PIXEL], "a.gif") }))).toHaveProperty("message_id");
  }
});

test("a menu button opens its mini-app, and one chat can have its own", async ({ visit }) => {
  const origin = await world.serve((_, response) =>
    response.writeHead(200, { "content-type": "text/html" }).end("<p>Shop"),
  );
  const { bot, chat_id, user, conversation } = await pair(world, "ola", { origins: [origin] });
  const menu = (text: string) => ({ type: "web_app", text, web_app: { url: `${origin}/${text}` } });
  const launch = (text: string) => user("Bots/LaunchMiniApp", { conversation, url: `${origin}/${text}` });
  await bot("setChatMenuButton", { menu_button: menu("Shop") });
  const description = "茶".repeat(512);
  await bot("setMyDescription", { description });
  expect(await bot("getMyDescription")).toEqual({ description });
  await bot("setMyDescription", { description: "Sells tea" });
  expect([await bot("getMyDescription"), await bot("getMyName")]).toEqual([
    { description: "Sells tea" },
    { name: "ola_bot" },
  ]);
  expect([await launch("Shop"), await launch("Cart")]).toMatchObject([{ origin }, { reason: "UNKNOWN_BUTTON" }]);
  const tab = await visit("ola", { more: `open=${conversation}` });
  await expect(tab.button("Shop")).toBeVisible();
  await bot("setChatMenuButton", { chat_id, menu_button: menu("Cart") });
  expect([await bot("getChatMenuButton"), await bot("getChatMenuButton", { chat_id })]).toEqual(
    ["Shop", "Cart"].map(menu),
  );
  await tab.button("Cart").click();
  await expect(tab.page.getByRole("dialog", { name: "Cart" }).locator("iframe")).toHaveAttribute(
    "src",
    /Cart#tgWebAppData/,
  );
});

test("a webhook with a self-signed certificate gets chats at once, each in order", async ({ cluster }) => {
  const certificate = (name: string) => {
    const [key, cert] = [join(cluster.dir, `${name}.key`), join(cluster.dir, `${name}.pem`)];
    const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name}`.split(" ");
    execFileSync("openssl", [...request, "-keyout", key, "-out", cert], { stdio: "ignore" });
    return { key: readFileSync(key), cert: readFileSync(cert) };
  };
  const [own, other] = [certificate("own"), certificate("other")];
  const { bot, user } = await pair(world, "pia");
  const [got, held] = [[] as string[], [] as (() => void)[]];
  let [isHolding, open, peak] = [true, 0, 0];
  const server = createServer(own, async (request, response) => {
    const text = Object(await json(request)).message?.text;
    peak = Math.max(peak, ++open);
    if (text && isHolding) await new Promise<void>((release) => held.push(release));
    if (text && !text.startsWith("/g0")) got.push(text);
    open--;
    response.writeHead(text?.startsWith("/g0") ? 500 : 200).end();
  });
  const url = `https://127.0.0.1:${await listen(server)}/`;
  const hook = (pem: Buffer) =>
    bot("setWebhook", form({ url, max_connections: 3, certificate: new File([pem.toString()], "a.pem") }));
  try {
    await hook(other.cert);
    const groups = ["g0", "g1", "g2", "g3", "g4"];
    for (const id of groups) await world.group(user, id, "pia_bot");
    for (const conversation of groups) {
      for (const text of numbered(`/${conversation}`, 5)) await user("Messages/Send", { conversation, text });
    }
    await until(async () => (await bot("getWebhookInfo")).last_error_message).toContain("certificate");
    expect(peak).toBe(0);
    await hook(own.cert);
    await until(() => held.length).toBe(3);
    isHolding = false;
    for (const release of held) release();
    await until(() => got.length).toBe(20);
    for (const id of groups.slice(1))
      expect(got.filter((it) => it.startsWith(`/${id}`))).toEqual(numbered(`/${id}`, 5));
    expect(peak).toBe(3);
    const info = { pending_update_count: 5, max_connections: 3, has_custom_certificate: true };
    await until(() => bot("getWebhookInfo")).toMatchObject(info);
  } finally {
    server.close().closeAllConnections();
  }
});
