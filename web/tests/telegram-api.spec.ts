// Telegram's Bot API without a library: updates and offsets, errors, files, chats, and what a bot must not reach.

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "@playwright/test";
import { BotWorld, until } from "./support/bot-world.js";
import { test } from "./support/chat.js";
import { Cluster } from "./support/cluster.js";
import { checkResults, scopes, type Telegram, telegram } from "./support/telegram/bots.js";
import { fails, form, PIXEL, pair, take } from "./support/telegram/calls.js";

let world: BotWorld;
test.use({ size: { gateways: 2 } });

test.beforeEach(({ cluster }) => {
  world = new BotWorld(cluster);
});
test.afterEach(() => world.stop());
test.afterAll(checkResults);

const pending = async (bot: Telegram) => (await bot("getWebhookInfo")).pending_update_count;
const texts = (updates: { message: { text: string } }[]) => updates.map(({ message }) => message.text);

test("offsets confirm updates, and allowed_updates lasts", async ({ cluster }) => {
  const { bot, token, say, user, conversation } = await pair(world, "ada");
  for (const text of ["a", "b", "c", "d"]) await say(text);
  await until(() => pending(bot)).toBe(4);
  const [a] = await bot("getUpdates", { limit: 1 });
  expect(texts(await bot("getUpdates", { offset: a.update_id, limit: "2" }))).toEqual(["a", "b"]);
  expect(texts(await bot("getUpdates", { offset: 987_654_321 }))).toEqual(["a", "b", "c", "d"]);
  expect(texts(await bot("getUpdates", { offset: -2 }))).toEqual(["c", "d"]);
  for (const invalid of [{ url: "no address" }, { url: cluster.url(), secret_token: "a b" }])
    await fails(bot("setWebhook", { ...invalid, drop_pending_updates: true }), 400, "Bad Request");
  expect(texts(await bot("getUpdates"))).toEqual(["c", "d"]);
  expect(await bot("deleteWebhook", { drop_pending_updates: true })).toBe(true);

  expect(await bot("getUpdates", { allowed_updates: ["edited_message"] })).toEqual([]);
  const other = telegram(cluster.url("gateway-2"), token);
  await until(async () => (await other("getWebhookInfo")).allowed_updates).toEqual(["edited_message"]);
  const waiting = other("getUpdates", { timeout: 50 });
  await user("Messages/Edit", { conversation, seq: await say("draft"), text: "final" });
  expect(await waiting).toMatchObject([{ edited_message: { text: "final", edit_date: expect.any(Number) } }]);

  const url = `${await world.serve((_, response) => response.writeHead(503).end())}/hook`;
  expect(await bot("setWebhook", { url })).toBe(true);
  await fails(bot("getUpdates", { allowed_updates: [] }), 409, "webhook is active");
  expect(await bot("getWebhookInfo")).toMatchObject({ url, allowed_updates: ["edited_message"] });
  await bot("deleteWebhook");
  expect(await bot("getUpdates")).toHaveLength(1);
});

test("messages are sent, edited and deleted, and errors have Telegram's words", async ({ cluster }) => {
  const { bot, token, chat_id, say, user, conversation } = await pair(world, "bea");
  const byQuery = await fetch(`${cluster.url()}/bot${token}/SENDMESSAGE?chat_id=${chat_id}&text=a+%C3%A4`);
  const { message_id, ...sent } = (await byQuery.json()).result;
  expect(sent).toMatchObject({ text: "a ä", from: { is_bot: true }, chat: { id: chat_id, type: "private" } });
  const [it, reply_markup] = [{ chat_id, message_id }, { inline_keyboard: [[{ text: "A", callback_data: "a" }]] }];
  await fails(bot("editMessageText", { ...it, text: "a ä" }), 400, "message is not modified");
  expect(await bot("editMessageReplyMarkup", { ...it, reply_markup })).toMatchObject({ text: "a ä", reply_markup });
  await fails(bot("editMessageCaption", { ...it, caption: "x" }), 400, "there is no caption");
  const theirs = { chat_id, message_id: await say("mine", { replyTo: message_id }) };
  expect(await take(bot, 1)).toMatchObject([{ message: { reply_to_message: { message_id, reply_markup } } }]);
  await fails(bot("editMessageText", { ...theirs, text: "x" }), 400, "message can't be edited");
  for (const emoji of ["👍", "🔥"])
    await bot("setMessageReaction", { ...theirs, reaction: [{ type: "emoji", emoji }] });
  const { events } = await user("Messages/History", { conversation, seqs: [theirs.message_id] });
  expect(events[0].reactions).toMatchObject([{ reaction: "🔥" }]);
  expect(await bot("forwardMessage", { ...theirs, from_chat_id: chat_id })).toMatchObject({ text: "mine" });
  expect(await bot("deleteMessage", it)).toBe(true);
  await fails(bot("deleteMessage", it), 400, "message to delete not found");
  expect(await bot("deleteMessages", { chat_id, message_ids: [message_id, 999] })).toBe(true);

  const send = (params: object) => bot("sendMessage", { chat_id, text: "x", ...params });
  await fails(send({ reply_to_message_id: 999 }), 400, "message to be replied not found");
  expect(await send({ reply_parameters: { message_id: 999, allow_sending_without_reply: true } })).toHaveProperty(
    "text",
  );
  await fails(send({ text: " " }), 400, "message text is empty");
  await fails(send({ text: "x".repeat(70_000) }), 400, "message is too long");
  await fails(send({ text: "x".repeat(300_000) }), 413, "Too Large");
  await fails(send({ text: "<script>", parse_mode: "HTML" }), 400, "can't parse entities");
  await fails(send({ chat_id: -5 }), 400, "chat not found");
  const script = { inline_keyboard: [[{ text: "A", url: "javascript:alert(1)" }]] };
  await fails(send({ reply_markup: script }), 400, "http or https");
  const board = { inline_keyboard: [[{ text: " ", callback_data: "a1" }]] };
  expect(await send({ reply_markup: board })).toMatchObject({ reply_markup: board });
  await fails(bot("sendGame", { chat_id }), 404, "method sendGame is not supported");
  const invoice = { chat_id, title: "t", payload: "p", currency: "EUR", prices: [{ label: "l", amount: 1 }] };
  await fails(bot("sendInvoice", invoice), 403, "PAYMENTS");
  for (const wrong of [`${token}x`, "", cluster.file.admin_token]) {
    await fails(telegram(cluster.url(), wrong)("getMe"), 401, "Unauthorized");
  }

  expect(await bot("sendChatAction", { chat_id, action: "typing" })).toBe(true);
  expect(await bot("sendMessageDraft", { chat_id, draft_id: 1, text: "So far" })).toBe(true);
  const place = { latitude: 1.5, longitude: -2 };
  expect(await bot("sendVenue", { chat_id, ...place, title: "Here" })).toMatchObject({ location: place });
  const contact = { first_name: "Kim", phone_number: "+1" };
  expect(await bot("sendContact", { chat_id, ...contact })).toMatchObject({ contact });
  const commands = [{ command: "go", description: "Go" }];
  await bot("setMyCommands", { commands });
  await bot("setMyCommands", { commands: [], scope: { type: "all_chat_administrators" } });
  expect(await bot("getMyCommands")).toEqual(commands);
  await bot("deleteMyCommands");
  expect(await bot("getMyCommands")).toEqual([]);

  await user("Users/Block", { user: "bea_bot" });
  await until(() => send({})).toMatchObject({ status: 403, description: "Forbidden: bot was blocked by the user" });

  const logs = readdirSync(cluster.dir, { recursive: true, encoding: "utf8" }).filter((name) =>
    /gateway.*\.log$/.test(name),
  );
  expect(logs).not.toEqual([]);
  for (const log of logs) expect(readFileSync(join(cluster.dir, log), "utf8")).not.toContain(token.split(":")[1]);
});

test("stopPoll returns the votes, and replaces the buttons or leaves the poll open", async () => {
  const { bot, chat_id, user, conversation } = await pair(world, "pia");
  const poll = await bot("sendPoll", {
    chat_id,
    question: "Tea?",
    options: [{ text: "yes" }, "no"],
    reply_markup: { inline_keyboard: [[{ text: "Stop", callback_data: "stop" }]] },
  });
  await user("Messages/Vote", { conversation, seq: poll.message_id, choices: [1] });
  expect(await take(bot, 1)).toMatchObject([{ poll: { id: poll.poll.id, total_voter_count: 1 } }]);
  const tooMany = { inline_keyboard: Array(101).fill([{ text: "a", callback_data: "a" }]) };
  expect(await bot("stopPoll", { chat_id, message_id: poll.message_id, reply_markup: tooMany })).toMatchObject({
    status: 400,
  });
  const stopped = await bot("stopPoll", { chat_id, message_id: poll.message_id });
  expect(stopped).toMatchObject({ is_closed: true, options: [{ voter_count: 0 }, { voter_count: 1 }] });
  await fails(bot("editMessageReplyMarkup", { chat_id, message_id: poll.message_id }), 400, "message is not modified");
});

test("a bot that sends too fast is told when to retry", async () => {
  const { bot, user, chat_id, say } = await pair(world, "cid");
  for (const [conversation, slowModeS] of Object.entries({ slow: 3_600, brisk: 1 })) {
    await world.group(user, conversation, "cid_bot");
    await user("Conversations/SetPermissions", { conversation, permissions: { slowModeS } });
  }
  const copies = { from_chat_id: chat_id, message_ids: [await say("a"), await say("b"), await say("c")] };
  expect(await bot("copyMessages", { ...copies, chat_id: "@brisk" })).toHaveLength(3);
  expect(await bot("copyMessages", { ...copies, chat_id: "@slow" }), "a retry would repeat it").toHaveLength(1);
  const send = () => bot("sendMessage", { chat_id: "@slow", text: "x" });
  const { status, description, parameters } = await send();
  expect([status, description]).toEqual([429, `Too Many Requests: retry after ${parameters.retry_after}`]);
  expect(Math.abs(parameters.retry_after - 3_600)).toBeLessThan(600);
});

test("a photo loses its location, and a document does not", async ({ cluster }) => {
  const { bot, token, chat_id } = await pair(world, "geo");
  const file = new File([PIXEL, ' exif:GPSLatitude="12,34N"'], "pixel.gif");
  const { photo } = await bot("sendPhoto", form({ chat_id, photo: file }));
  const { document } = await bot("sendDocument", form({ chat_id, document: file }));
  const download = async (file_id: string): Promise<string> => {
    const { file_path } = await bot("getFile", { file_id });
    return (await fetch(`${cluster.url()}/file/bot${encodeURIComponent(token)}/${file_path}`)).text();
  };
  expect((await download(photo.at(-1).file_id)).trimEnd()).toBe(PIXEL.toString());
  expect(await download(document.file_id)).toBe(await file.text());
});

test("files come from a request, an address or an id, and an album is an update for each", async ({ cluster }) => {
  const { bot, token, chat_id, user, conversation, say } = await pair(world, "dan");
  const content = Buffer.from(Array.from({ length: 700_000 }, (_, at) => at % 251));
  const document = new File([content], "测试; 1.html", { type: "text/html" });
  const sent = await bot("sendDocument", form({ chat_id, document, caption: "One" }));
  expect(sent).toMatchObject({ caption: "One", document: { file_name: document.name, file_size: content.length } });
  const again = await bot("sendDocument", { chat_id, document: sent.document.file_id });
  const { file_path } = await bot("getFile", { file_id: again.document.file_id });
  const download = (as: string) => fetch(`${cluster.url()}/file/bot${encodeURIComponent(as)}/${file_path}`);
  const response = await download(token);
  expect(response.headers.get("content-type")).toBe("application/octet-stream");
  expect(content.equals(Buffer.from(await response.arrayBuffer()))).toBe(true);
  const stranger = await world.bot("stranger");
  expect((await download(stranger.token)).ok).toBe(false);
  expect(await telegram(cluster.url(), stranger.token)("getFile", again.document)).toMatchObject({ ok: false });
  const caption = { chat_id, message_id: again.message_id, caption: "Two" };
  expect(await bot("editMessageCaption", caption)).toMatchObject({ caption: "Two", document: {} });
  await bot("deleteMessage", caption);
  expect((await download(token)).status).toBe(404);

  const site = await world.serve(({ url }, response) => {
    if (url === "/pixel.gif") response.writeHead(200, { "content-type": "image/gif" }).end(PIXEL);
    else response.writeHead(302, { location: url === "/moved" ? "pixel.gif" : url }).end();
  });
  expect(await bot("sendPhoto", { chat_id, photo: `${site}/moved` })).toMatchObject({ photo: [{ width: 1 }] });
  await fails(bot("sendPhoto", { chat_id, photo: `${site}/loop` }), 400, "too many redirects");
  await fails(bot("sendPhoto", { chat_id, photo: "nonsense" }), 400, "wrong file identifier");
  await fails(bot("sendPhoto", { chat_id }), 400, "there is no photo in the request");
  await fails(bot("sendDocument", form({ chat_id, document: new File([], "a") })), 400, "file must be non-empty");

  const media = JSON.stringify([1, 2].map(() => ({ type: "photo", media: "attach://p", caption: "Both" })));
  const album = await bot("sendMediaGroup", form({ chat_id, media, p: new File([PIXEL], "p.gif") }));
  expect(album).toMatchObject([{ caption: "Both" }, { media_group_id: album[0].media_group_id }]);
  const captions = ["Één", "<b>Two</b>"].map((caption) => ({
    type: "photo",
    media: "attach://p",
    caption,
    parse_mode: "HTML",
  }));
  const [captioned] = await bot(
    "sendMediaGroup",
    form({ chat_id, media: JSON.stringify(captions), p: new File([PIXEL], "p.gif") }),
  );
  expect(captioned).toMatchObject({ caption: "Één\nTwo", caption_entities: [{ type: "bold", offset: 4, length: 3 }] });
  const files = [];
  for (const { photo } of album) {
    const copy = { conversation, id: photo[0].file_unique_id, toConversation: conversation };
    files.push((await user("Files/Copy", copy)).id);
  }
  await say("Back", { files });
  const [first] = await bot("getUpdates", { timeout: 50, limit: 1 });
  const [second, ...rest] = await bot("getUpdates", { offset: first.update_id + 1 });
  expect([first, second, ...rest].map(({ message }) => message.photo[0].file_unique_id)).toEqual(files);
  expect(await bot("getUpdates", { offset: second.update_id + 1 })).toEqual([]);

  const plain = await pair(world, "dora", { scopes: scopes("SEND", "RECEIVE") });
  await fails(plain.bot("sendDocument", form({ chat_id: plain.chat_id, document })), 403, "FILES");
});

test("in a group a bot reads only what is for it, and manages with its role", async () => {
  const { bot, user: eve, chat_id: direct } = await pair(world, "eve", { scopes: scopes("SEND", "RECEIVE", "MANAGE") });
  const conversation = "club";
  await world.group(eve, conversation, "fay");
  await eve("Conversations/AddParticipant", { conversation, user: "eve_bot", role: "ROLE_ADMIN" });
  const [added, notice] = await take(bot, 2);
  expect(added.my_chat_member).toMatchObject({ new_chat_member: { status: "administrator" } });
  expect(notice.message.new_chat_members).toMatchObject([{ username: "eve_bot", is_bot: true }]);
  const [chat_id, fay] = [notice.message.chat.id, await world.user("fay")];
  const hidden = await fay("Messages/Send", { conversation, text: "between us" });
  await fay("Messages/Send", { conversation, text: "/help@eve_bot", replyTo: hidden.seq });
  const [{ message }] = await take(bot, 1);
  expect(JSON.stringify(message)).not.toContain("between us");
  const copy = (message_id: number) => bot("copyMessage", { chat_id: direct, from_chat_id: chat_id, message_id });
  await fails(copy(hidden.seq), 400, "message to copy not found");
  expect(await copy(message.message_id)).toEqual({ message_id: expect.any(Number) });
  await fails(bot("editMessageReplyMarkup", { chat_id, message_id: hidden.seq }), 400, "can't be edited");
  await fails(bot("sendMessage", { chat_id: message.from.id, text: "x" }), 403, "can't initiate conversation");

  await bot("setChatTitle", { chat_id, title: "Club" });
  await bot("setChatDescription", { chat_id, description: "Tea" });
  expect(await bot("getChat", { chat_id })).toMatchObject({ type: "supergroup", title: "Club", description: "Tea" });
  const mention = `<a href="tg://user?id=${message.from.id}">Fay</a>`;
  const sent = await bot("sendMessage", { chat_id: "@club", text: mention, parse_mode: "HTML" });
  expect(sent).toMatchObject({ chat: { id: chat_id, title: "Club" }, entities: [{ user: { username: "fay" } }] });
  expect(await bot("pinChatMessage", { chat_id, message_id: sent.message_id })).toBe(true);
  expect(await bot("unpinChatMessage", { chat_id })).toBe(true);
  await fails(bot("unpinChatMessage", { chat_id }), 400, "message to unpin not found");
  const admins = await bot("getChatAdministrators", { chat_id });
  expect(admins).toMatchObject([{ status: "creator" }, { status: "administrator" }]);
  const member = { chat_id, user_id: message.from.id };
  expect(await bot("getChatMember", member)).toMatchObject({ status: "member", user: { username: "fay" } });
  await bot("restrictChatMember", { ...member, permissions: { can_send_messages: false } });
  expect(await fay("Messages/Send", { conversation, text: "x" })).toEqual({ reason: "MUTED" });
  expect(await bot("banChatMember", member)).toBe(true);
  expect([await bot("getChatMemberCount", { chat_id }), (await bot("getChatMember", member)).status]).toEqual([
    2,
    "kicked",
  ]);
  expect(await bot("unbanChatMember", member)).toBe(true);
  expect(await eve("Conversations/AddParticipant", { conversation, user: "fay" })).toHaveProperty("seq");
  expect(await bot("leaveChat", { chat_id })).toBe(true);
  await fails(bot("sendMessage", { chat_id, text: "x" }), 403, "bot is not a member");
});

test("a long poll ends when its token is replaced or its gateway stops", async ({ cluster }) => {
  const [old, kept] = await Promise.all([pair(world, "gil"), pair(world, "hal")]);
  const revoked = old.bot("getUpdates", { timeout: 50 });
  await world.admin("Admin/ReplaceBotToken", { user: "gil_bot", clientId: crypto.randomUUID() });
  await fails(revoked, 401, "Unauthorized");

  // A poll has arrived when it has confirmed the update.
  await kept.say("x");
  const [{ update_id }] = await kept.bot("getUpdates", { timeout: 50 });
  const other = telegram(cluster.url("gateway-2"), kept.token);
  await until(() => other("getMe")).toHaveProperty("id");
  const drained = other("getUpdates", { offset: update_id + 1, timeout: 50 });
  await until(() => pending(kept.bot)).toBe(0);
  await Promise.all([cluster.run("cluster", "stop", "gateway-2"), fails(drained, 502, "Bad Gateway")]);
});

test("ids ascend within 32 bits after a restore, and that of a lost message is unknown", async ({ cluster }) => {
  const { token, bot, conversation, chat_id, say } = await pair(world, "rita");
  const kept = await bot("sendMessage", { chat_id, text: "kept" });
  const backups = join(cluster.dir, "backups");
  await cluster.run("admin", "backup", "create", backups);
  await say("lost");
  const [lost] = await take(bot, 1);

  const restored = await Cluster.up({ shards: 1, flags: ["--no-search"] });
  try {
    await restored.run("admin", "restore", backups);
    await restored.send("rita", conversation, ["new"]);
    const again = telegram(restored.url(), token);
    await until(() => again("getUpdates", { offset: lost.update_id + 1, timeout: 1 })).toHaveLength(1);
    const [{ update_id, message }] = await take(again, 1);
    expect(await again("getUpdates")).toEqual([]);
    expect(update_id).toBeGreaterThan(lost.update_id);
    expect(message.message_id).toBeGreaterThan(lost.message.message_id);
    expect(Math.max(update_id, message.message_id)).toBeLessThan(2 ** 31);

    const reply = await again("sendMessage", { chat_id, text: "hi", reply_to_message_id: message.message_id });
    expect(reply.message_id).toBe(message.message_id + 1);
    for (const { message_id } of [kept, reply]) {
      expect(await again("editMessageText", { chat_id, message_id, text: "edited" })).toMatchObject({ message_id });
      expect(await again("deleteMessage", { chat_id, message_id })).toBe(true);
    }
    const late = await again("sendMessage", { chat_id, text: "hi", reply_to_message_id: lost.message.message_id });
    expect(late.description).toContain("message to be replied not found");
  } finally {
    await restored.down();
  }
});
