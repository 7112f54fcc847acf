// Slack's incoming webhooks and Web API, also with `@slack/webhook` and Debian's Alertmanager. Everything stays on loopback.

import { execFileSync, spawn } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "@playwright/test";
import { IncomingWebhook } from "@slack/webhook";
import { group, stored, test } from "./support/chat.js";
import type { Cluster } from "./support/cluster.js";
import { documented, ROOT } from "./support/docs.js";
import { screenshot } from "./support/pages.js";

interface Address {
  token: string;
  path: string;
  url: string;
  chatId: number;
}

const until = <T>(value: () => T | Promise<T>) => expect.poll(value, { intervals: [100] });

/** The status and the body of a post, and Stentor's reason or warning if it has one. */
async function post(url: string, body: string | URLSearchParams | FormData = '{"text":"x"}'): Promise<string> {
  const response = await fetch(url, { method: "POST", body });
  const note = response.headers.get("stentor-reason") ?? response.headers.get("stentor-warning");
  return [response.status, await response.text(), note].join(" ").trim();
}

interface Result {
  ok: boolean;
  error?: string;
  warning?: string;
  channel: string;
  ts: string;
}

function callMethod(cluster: Cluster, token: string, method: string, request: object): Promise<Response> {
  const init = { method: "POST", headers: { authorization: `Bearer ${token}` }, body: JSON.stringify(request) };
  return fetch(`${cluster.url()}/slack/api/${method}`, init);
}

/** Calls methods of the Web API, each of which must respond with the status 200. */
function client(cluster: Cluster, token: string) {
  const call = async (method: string, request: object = {}) => {
    const response = await callMethod(cluster, token, method, request);
    expect(response.status).toBe(200);
    return (await response.json()) as Result;
  };
  const outcome = async (method: string, request: object = {}) => {
    const { error, warning } = await call(method, request);
    return error ?? warning ?? "ok";
  };
  return { call, outcome };
}

function gatewayLogs(cluster: Cluster): string {
  const names = readdirSync(cluster.dir, { recursive: true, encoding: "utf8" });
  const logs = names.filter((name) => /gateway.*\.log$/.test(name));
  const logged = logs.map((name) => readFileSync(join(cluster.dir, name), "utf8")).join();
  expect(logged).toContain("started");
  return logged;
}

async function address(cluster: Cluster, bot: string, conversation: string): Promise<Omit<Address, "token">> {
  const found = JSON.parse(await cluster.run("admin", "bot", "address", bot, conversation, "--json"));
  const url = cluster.url() + found.slack_path;
  // An empty post shows that the gateway knows the address.
  await until(() => post(url, "{}")).toBe("400 no_text");
  return { path: found.slack_path, url, chatId: found.telegram_chat_id };
}

/** A bot in a group of Ann's that has the bot's id. */
async function setUp(cluster: Cluster, id: string): Promise<Address> {
  const { token } = JSON.parse(await cluster.run("admin", "bot", "create", id, "--scope=send", "--json"));
  await group(cluster, id, "ann", id);
  return { token, ...(await address(cluster, id, id)) };
}

test.use({ size: { gateways: 2 } });

test("Slack's client posts text, blocks and attachments that the chat shows", async ({ cluster, visit }) => {
  const { url } = await setUp(cluster, "ci");
  const [hook, ann] = [new IncomingWebhook(url, { username: "ignored" }), await visit("ann")];
  await ann.room("ci").click();

  const script = "<javascript:alert(1)|run> <img src=x onerror=alert(1)>";
  expect(await hook.send(`*Deployed* <https://example.org/42|build 42> :rocket: <@ann> ${script}`)).toEqual({
    text: "ok",
  });
  const first = ann.message("Deployed").locator(".text");
  await expect(first).toHaveText(`Deployed build 42 🚀 @ann ${script}`);
  await expect(first.locator("strong")).toHaveText("Deployed");
  await expect(first.locator("mark")).toHaveText("@ann");
  await expect(first.locator("a, img")).toHaveAttribute("href", "https://example.org/42");

  const open = { type: "button", text: { type: "plain_text", text: "Open" }, url: "https://example.org/log" } as const;
  await hook.send({
    text: "only for notifications",
    blocks: [
      { type: "header", text: { type: "plain_text", text: "Tests failed" } },
      { type: "section", text: { type: "mrkdwn", text: "```a != b```" }, accessory: open },
    ],
    attachments: [{ color: "danger", title: "main", fields: [{ title: "Took", value: "3 min" }] }],
  });
  await expect(ann.message("Tests failed").getByRole("link", { name: "Open" })).toHaveAttribute("href", open.url);

  const multipart = new FormData();
  multipart.set("payload", '{"text":"multipart"}');
  const other = url.replace(cluster.url(), cluster.url("gateway-2"));
  await until(() => post(other, "{}")).toBe("400 no_text");
  expect(await post(other, new URLSearchParams({ payload: '{"text":"form & ä"}' }))).toBe("200 ok");
  expect(await post(url, multipart)).toBe("200 ok");
  await hook.send("long ".repeat(100_000));
  expect((await stored(cluster, "ann", "ci")).slice(1)).toEqual([
    "Tests failed\na != b\nOpen\n\n🔴 main\nTook: 3 min",
    "form & ä",
    "multipart",
    expect.stringMatching(/^[long ]{61437}…$/),
  ]);
  await expect(hook.send({})).rejects.toMatchObject({ statusCode: 400, body: "no_text" });
});

test("an address posts only to its conversation, and only while its bot may", async ({ cluster }) => {
  const [{ url, path, token }, other] = await Promise.all([setUp(cluster, "guarded"), setUp(cluster, "other")]);
  const [, , number, conversation, mac] = path.split("/");
  const [, , otherNumber, otherConversation] = other.path.split("/");
  const at = (...parts: unknown[]) => post(`${cluster.url()}/slack/${parts.join("/")}`);
  const bot = (...words: string[]) => cluster.run("admin", "bot", ...words);
  const target = { conversation: "guarded", user: "guarded" };

  await expect(bot("address", "guarded", "other")).rejects.toThrow("NOT_A_PARTICIPANT");
  await expect(bot("address", "ann", "other")).rejects.toThrow("UNKNOWN_BOT");
  await cluster.call("Conversations/AddParticipant", { ...target, conversation: "other" });
  expect(await at(number, otherConversation, mac)).toBe("403 invalid_token UNAUTHENTICATED");
  expect(await at(otherNumber, conversation, mac)).toBe("403 invalid_token UNAUTHENTICATED");
  expect(await at(number, conversation, "")).toBe("404 no_service UNKNOWN_BOT");
  expect(await at(1, conversation, mac)).toBe("404 no_service UNKNOWN_BOT");
  expect((await fetch(url)).status).toBe(405);
  expect(await post(url, "x".repeat(1024 * 1024 + 1))).toBe("413 payload_too_large BODY_TOO_LARGE");
  expect(await post(url, "{")).toBe("400 invalid_payload");
  expect(await post(`${cluster.url()}/prefix${path}`)).not.toContain(mac);

  await cluster.call("Admin/SetAppConfig", { config: { policy: { mentionEverybody: "ROLE_OWNER" } } });
  const everybody = { conversation: "other", text: "@all", entities: [{ kind: "ENTITY_KIND_MENTION_ALL", length: 4 }] };
  await until(async () => (await cluster.post("Messages/Send", everybody, other.token)).status).toBe(403);
  expect(await post(url, '{"text":"<!channel> fire"}')).toBe("200 ok mention_denied");

  await cluster.call("Conversations/Restrict", { ...target, restriction: "RESTRICTION_MUTE" });
  expect(await post(url)).toBe("403 action_prohibited MUTED");
  await cluster.call("Conversations/Restrict", { ...target, restriction: "RESTRICTION_MUTE", lift: true });
  await cluster.call("Conversations/SetPermissions", {
    conversation: "guarded",
    permissions: { slowModeS: 600 },
  });
  await post(url, '{"text":"slow"}');
  const limited = await fetch(url, { method: "POST", body: '{"text":"x"}' });
  expect([limited.status, await limited.text()]).toEqual([429, "rate_limited"]);
  expect(Number(limited.headers.get("retry-after"))).toBeGreaterThan(300);
  await cluster.call("Conversations/RemoveParticipant", target);
  expect(await post(url)).toBe("404 channel_not_found NOT_A_PARTICIPANT");
  await expect(bot("address", "guarded", "guarded")).rejects.toThrow("NOT_A_PARTICIPANT");
  expect((await stored(cluster, "ann", "guarded")).filter((text) => text !== "slow")).toEqual(["@channel fire"]);

  await bot("update", "guarded", "--disable");
  await until(() => post(url)).toBe("404 no_service TOKEN_REVOKED");
  await bot("update", "guarded", "--enable");
  await bot("token", "guarded");
  await until(() => post(url)).toBe("403 invalid_token UNAUTHENTICATED");
  expect(await post((await address(cluster, "guarded", "other")).url)).toBe("200 ok");

  for (const secret of [mac, token]) expect(gatewayLogs(cluster)).not.toContain(secret);
});

test("a webhook refuses what was meant to be private, and reports what it does not apply", async ({ cluster }) => {
  const { url } = await setUp(cluster, "options");
  const send = (options: object) => post(url, JSON.stringify({ text: "secret", ...options }));
  expect(await send({ response_type: "ephemeral" })).toBe("400 ephemeral_not_supported");
  expect(await send({ replace_original: true })).toBe("400 replace_original_not_supported");
  expect(await send({ channel: "@ann" })).toBe("400 channel_override_not_supported");
  expect(await send({ text: "pkg/__init__.py", channel: "#options", replace_original: false })).toBe("200 ok");
  expect(await send({ text: "a", channel: "#general" })).toBe("200 ok channel_ignored");
  expect(await send({ text: "b", thread_ts: "1700000000.000100" })).toBe("200 ok thread_not_found");
  expect(await stored(cluster, "ann", "options")).toEqual(["pkg/__init__.py", "a", "b"]);
});

test("the Web API posts, replies and updates", async ({ cluster, visit }) => {
  const [{ token, url }, ann] = await Promise.all([setUp(cluster, "deploys"), visit("ann")]);
  const { call, outcome } = client(cluster, token);
  await ann.room("deploys").click();
  expect(await call("auth.test")).toMatchObject({ ok: true, user_id: "deploys", bot_id: `B${token.split(":")[0]}` });

  const attachments = [{ color: "warning", text: "running" }];
  const { channel, ts } = await call("chat.postMessage", { channel: "#deploys", text: "*Build* 7", attachments });
  expect([channel, ts]).toEqual(["deploys", expect.stringMatching(/^\d{10}\.\d{6}$/)]);
  const reply = await call("chat.postMessage", { channel, text: "step 1", thread_ts: ts });
  expect(await post(url, JSON.stringify({ text: "step 2", thread_ts: reply.ts }))).toBe("200 ok");
  const blocks = JSON.stringify([{ type: "markdown", text: "**step** 3" }]);
  const form = new URLSearchParams({ token, channel, blocks, thread_ts: ts, reply_broadcast: "1" });
  expect(await post(`${cluster.url()}/slack/api/chat.postMessage`, form)).toContain(`"thread_ts":"${ts}"`);

  expect(await outcome("chat.update", { channel, ts: reply.ts, text: "step one" })).toBe("ok");
  expect(await outcome("chat.update", { channel, ts, attachments: [{ color: "good", text: "done" }] })).toBe("ok");
  expect(await call("chat.update", { channel, ts, text: "Build 8" })).toMatchObject({ ok: true, channel, ts });
  await expect(ann.message("🟢 done").first()).toContainText("Build 8 🟢 done");
  await expect(ann.message("step 3")).toBeVisible();
  await expect(ann.message("step 2")).toHaveCount(0);
  const request = { conversation: channel, thread: Number(ts.split(".")[1]), linearizable: true };
  const thread = await cluster.call<{ events: object[] }>(
    "Messages/History",
    request,
    await cluster.token("ann", "api"),
  );
  const only = { "stentor.thread": "only" };
  expect(thread.events).toMatchObject([
    { text: "step one", fields: only },
    { text: "step 2", fields: only },
    { text: "step 3" },
  ]);

  const broadcast = { channel, ts: reply.ts, text: "x", reply_broadcast: true };
  expect(await outcome("chat.update", broadcast)).toBe("cant_broadcast_message");
  const direct = await call("chat.postMessage", { channel: "@ann", text: "for Ann", metadata: { event_type: "a" } });
  expect(direct).toMatchObject({ channel: "direct/ann/deploys", warning: "metadata_ignored" });
  expect(await stored(cluster, "ann", direct.channel)).toEqual(["for Ann"]);
});

test("the Web API allows a bot only what its token may", async ({ cluster }) => {
  const bot = (...words: string[]) => cluster.run("admin", "bot", ...words);
  const [{ token }, annToken, reader] = await Promise.all([
    setUp(cluster, "limited"),
    cluster.token("ann", "api"),
    bot("create", "reader", "--scope=receive", "--json"),
    group(cluster, "closed", "ann"),
  ]);
  const { call, outcome } = client(cluster, token);
  const message = { channel: "limited", text: "x" };
  const send = (more: object) => outcome("chat.postMessage", { ...message, ...more });
  const update = (more: object) => outcome("chat.update", { ...message, ...more });
  expect(await outcome("chat.postEphemeral", message)).toBe("unknown_method");
  expect(await post(`${cluster.url()}/slack/api/auth.test`, "")).toContain("not_authed");
  for (const other of [`${token}x`, annToken])
    expect(await client(cluster, other).outcome("auth.test")).toBe("invalid_auth");
  await until(() => client(cluster, JSON.parse(reader).token).outcome("chat.postMessage", message)).toBe(
    "missing_scope",
  );
  expect(await send({ channel: "ann" })).toBe("channel_not_found");
  expect(await send({ channel: "closed" })).toBe("not_in_channel");
  expect(await send({ response_type: "ephemeral" })).toBe("ephemeral_not_supported");
  await cluster.call("Users/Block", { user: "limited" }, annToken);
  expect(await send({ channel: "@ann" })).toBe("restricted_action");

  const { seq } = await cluster.call<{ seq: string }>(
    "Messages/Send",
    { conversation: "limited", text: "mine" },
    annToken,
  );
  const ts = `1000000000.${seq.padStart(6, "0")}`;
  expect(await update({ ts })).toBe("cant_update_message");
  await cluster.call("Messages/Delete", { conversation: "limited", seq }, annToken);
  expect([await update({ ts }), await send({ thread_ts: ts })]).toEqual(["message_not_found", "thread_not_found"]);

  const own = await call("chat.postMessage", message);
  await cluster.call("Admin/PutWordFilter", { filter: { name: "spam", words: ["lottery"] } });
  await until(() => update({ ts: own.ts, text: "lottery" })).toBe("restricted_action");
  await cluster.call("Conversations/SetPermissions", { conversation: "limited", permissions: { slowModeS: 600 } });
  await send({});
  const limited = await callMethod(cluster, token, "chat.postMessage", message);
  expect([limited.status, await limited.json()]).toMatchObject([429, { ok: false, error: "ratelimited" }]);
  expect(Number(limited.headers.get("retry-after"))).toBeGreaterThan(300);

  await bot("token", "limited");
  await until(() => post(`${cluster.url()}/slack/api/auth.test?token=${token}`, "")).toContain("invalid_auth");
  expect(gatewayLogs(cluster)).not.toContain(token.split(":")[1]);
});

/** Runs Alertmanager with the manual's configuration, on loopback and without clustering. */
function alertmanager(cluster: Cluster, { token, path, chatId }: Address) {
  const program = execFileSync(join(ROOT, "tests/servers/alertmanager.sh"), { encoding: "utf8" }).trim();
  const gateway = cluster.url().replace("http:", "https:");
  const config = documented("Alertmanager", "yaml", "features/slack")
    .replaceAll("https://GATEWAY", gateway)
    .replace("/SLACK_PATH", path)
    .replace("BOT_TOKEN", token)
    .replace("CHAT_ID", `${chatId}`)
    .replaceAll("/etc/stentor/ca.pem", cluster.file.ca)
    .replace("route:\n", "route:\n  group_wait: 0s\n  group_interval: 200ms\n");
  // A receiver without `api_url` would call the public service.
  expect(config.match(/_configs:\n +- api_url: https:\/\/127\.0\.0\.1:/g)).toHaveLength(2);
  expect(config.match(/_configs:/g)).toHaveLength(2);
  const file = join(cluster.dir, "alertmanager.yml");
  writeFileSync(file, config);
  const child = spawn(
    program,
    [
      `--config.file=${file}`,
      `--storage.path=${join(cluster.dir, "alertmanager")}`,
      "--web.listen-address=127.0.0.1:0",
      "--web.external-url=http://alerts.invalid",
      "--cluster.listen-address=",
    ],
    { env: { PATH: process.env.PATH }, stdio: ["ignore", "ignore", "pipe"] },
  );
  let log = "";
  child.stderr.on("data", (chunk) => (log += chunk));
  const listening = /msg="Listening on" address=(\S+)\n/;
  const alert = async (alert: object) => {
    const options = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify([alert]) };
    await until(() => log).toMatch(listening);
    expect((await fetch(`http://${listening.exec(log)?.[1]}/api/v2/alerts`, options)).status).toBe(200);
  };
  return { alert, stop: () => child.kill("SIGKILL") };
}

test("Alertmanager posts an alert and its end through both receivers", async ({ cluster, visit }) => {
  const [bot, ann] = await Promise.all([setUp(cluster, "alerts"), visit("ann")]);
  await ann.room("alerts").click();
  const { alert, stop } = alertmanager(cluster, bot);
  try {
    const summary = "disk_free < 10% & falling";
    const firing = { labels: { alertname: "DiskFull", instance: "db_1" }, annotations: { summary } };
    await alert(firing);
    const slack = ann.message("[FIRING:1]");
    await expect(slack.locator(".text")).toHaveText(`🔴 [FIRING:1] DiskFull (db_1) db_1: ${summary}`);
    await expect(slack.getByRole("link", { name: "DiskFull" })).toHaveAttribute("href", /^http:\/\/alerts\.invalid\//);
    await expect(ann.message("Alerts Firing:")).toContainText(
      `- alertname = DiskFull - instance = db_1 Annotations: - summary = ${summary}`,
    );

    await alert({ ...firing, endsAt: new Date(Date.now() - 1).toISOString() });
    await expect(ann.message("🟢 [RESOLVED] DiskFull")).toBeVisible();
    await expect(ann.message("Alerts Resolved:")).toContainText(summary);
    await screenshot(ann.page, "alertmanager");
  } finally {
    stop();
  }
});

test("word filters and encryption apply to posts", async ({ cluster }) => {
  const { url } = await setUp(cluster, "sealed");
  await cluster.call("Admin/PutWordFilter", { filter: { name: "scams", words: ["free money"] } });
  await until(() => post(url, '{"text":"free *money*"}')).toBe("403 action_prohibited WORD_BLOCKED");
  const notification = { text: "free money", blocks: [{ type: "header", text: "offer" }] };
  expect(await post(url, JSON.stringify(notification))).toBe("403 action_prohibited WORD_BLOCKED");

  await cluster.run("admin", "config", "set", "encryption.mode=allow");
  const token = await cluster.token("ann");
  await expect(() => cluster.call("Encryption/Enable", { conversation: "sealed" }, token)).toPass();
  expect(await post(url)).toBe("403 action_prohibited ENCRYPTION_REQUIRED");
  await expect(address(cluster, "sealed", "sealed")).rejects.toThrow("ENCRYPTION_REQUIRED");
});
