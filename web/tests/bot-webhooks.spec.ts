// Bots' inboxes at webhooks on loopback, judged by `standardwebhooks` and grammY. `STENTOR_FIGURES=1` sends more messages, and
// also kills brokers and the second gateway.

import { randomBytes, randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "@playwright/test";
import { Bot, webhookCallback } from "grammy";
import { Webhook } from "standardwebhooks";
import { BotWorld, type Caller, until } from "./support/bot-world.js";
import { FIGURES, numbered, test } from "./support/chat.js";
import { Cluster } from "./support/cluster.js";

const SECRET = `whsec_${randomBytes(24).toString("base64")}`;
let world: BotWorld;
let ann: Caller;

test.beforeAll(async () => {
  world = new BotWorld(await Cluster.up({ brokers: FIGURES ? 3 : 1, gateways: 2, shards: 2 }));
  ann = await world.user("ann");
});
test.afterAll(async () => {
  world.stop();
  await world.cluster.down();
});

interface Attempt {
  id: string;
  path: string;
  text: string;
  atMs: number;
  status: number;
}

/** A bot in a group of its own name, whose webhook verifies and records the messages. */
async function hooked(user: string) {
  const { call, token } = await world.bot(user, { scopes: ["BOT_SCOPE_RECEIVE", "BOT_SCOPE_READ_ALL"] });
  const hook = {
    call,
    token,
    url: "",
    attempts: [] as Attempt[],
    /** Requests that began while another one was open. */
    overlaps: 0,
    respond: async (_text: string): Promise<[number, Record<string, string>?]> => [204],
    texts: () => hook.attempts.filter(({ status }) => status === 204).map(({ text }) => text),
    inbox: async () => (await call("Bots/GetMe")).inbox,
    send: (text: string) => ann("Messages/Send", { conversation: user, text }),
  };
  let open = 0;
  const origin = await world.serve(async (request, response) => {
    if (open++) hook.overlaps++;
    response.on("close", () => open--);
    const body = await request.toArray().catch(() => undefined);
    if (!body) return;
    const headers = request.headers as Record<string, string>;
    const { type, data } = new Webhook(SECRET).verify(Buffer.concat(body), headers) as Awaited<ReturnType<Caller>>;
    if (type !== "bot.message") return void response.writeHead(204).end();
    const attempt = { id: `${headers["webhook-id"]}`, path: `${request.url}`, text: data.event.text, atMs: Date.now() };
    const [status, more] = await hook.respond(attempt.text);
    hook.attempts.push({ ...attempt, status });
    response.writeHead(status, more).end();
  });
  hook.url = `${origin}/secret-path`;
  await world.group(ann, user, user);
  expect(await call("Bots/SetWebhook", { url: hook.url, secret: SECRET })).toEqual({});
  return hook;
}

async function orderAndPolling(): Promise<void> {
  const hook = await hooked("orderly");
  const lines = numbered('三 "quoted"', 100);
  await world.cluster.send("ann", "orderly", lines);
  await until(hook.texts).toEqual(lines);
  expect([hook.overlaps, new Set(hook.attempts.map(({ id }) => id)).size]).toEqual([0, 100]);
  await until(hook.inbox).toEqual({});
  expect(await hook.call("Bots/GetUpdates")).toEqual({ reason: "WEBHOOK_ACTIVE" });

  // The unspecified address would reach this receiver.
  const denied = { url: hook.url.replace("127.0.0.1", "0.0.0.0"), secret: SECRET };
  expect(await hook.call("Bots/SetWebhook", denied)).toEqual({ reason: "ADDRESS_DENIED" });

  hook.respond = async () => [302, { location: "/elsewhere" }];
  await hook.send("kept");
  await until(hook.inbox).toMatchObject({ pending: "1", lastError: "HTTP status 302" });
  await hook.call("Bots/SetWebhook", {});
  await until(hook.inbox).toEqual({ pending: "1" });
  expect((await hook.call("Bots/GetUpdates")).updates).toMatchObject([{ event: { text: "kept" } }]);
  expect(new Set(hook.attempts.map(({ path }) => path))).toEqual(new Set(["/secret-path"]));
}

async function retries(): Promise<void> {
  const hook = await hooked("patient");
  hook.respond = async () => [503, { "retry-after": "1" }];
  const { seq } = await hook.send("regret");
  await hook.send("second");
  await until(() => hook.attempts.length).toBeGreaterThan(1);
  const [first, again] = hook.attempts as [Attempt, Attempt];
  expect(again).toMatchObject({ id: first.id, text: "regret" });
  expect(again.atMs - first.atMs).toBeGreaterThan(950);
  await until(hook.inbox).toMatchObject({ pending: "2", lastError: "HTTP status 503" });

  // A deleted message is not sent again.
  hook.respond = async (text) => [text === "regret" ? 500 : 204];
  await ann("Messages/Delete", { conversation: "patient", seq });
  await until(hook.texts).toEqual(["second"]);
  await until(hook.inbox).toEqual({});

  // Changed settings end a long wait, and a dropped update no longer holds up the others.
  hook.respond = async (text) => (text === "poison" ? [429, { "retry-after": "3000" }] : [204]);
  await hook.send("poison");
  await until(hook.inbox).toMatchObject({ lastError: "HTTP status 429" });
  await hook.call("Bots/GetUpdates", { dropPending: true });
  await hook.call("Bots/SetWebhook", { url: `${hook.url}/new`, secret: SECRET });
  await hook.send("third");
  await until(() => hook.attempts.at(-1)).toMatchObject({ path: "/secret-path/new", text: "third" });
}

async function refusedUpdates(): Promise<void> {
  const hook = await hooked("picky");
  hook.respond = async (text) => [{ "too long": 413, crash: 500 }[text] ?? 204];
  await world.group(ann, "picky-other", "picky");
  for (const text of ["too long", "passes", "crash", "waits"]) await hook.send(text);
  await until(hook.texts).toEqual(["passes"]);
  await ann("Messages/Send", { conversation: "picky-other", text: "elsewhere" });
  await until(hook.texts).toEqual(["passes", "elsewhere"]);
  await until(hook.inbox).toMatchObject({ pending: "3", lastError: expect.stringContaining("HTTP status") });

  await hook.call("Bots/SetWebhook", {});
  const kept = ["too long", "crash", "waits"];
  await until(() => hook.call("Bots/GetUpdates")).toMatchObject({ updates: kept.map((text) => ({ event: { text } })) });
  hook.respond = async () => [204];
  await hook.call("Bots/SetWebhook", { url: `${hook.url}/repaired`, secret: SECRET });
  await until(hook.inbox).toEqual({});
  expect(hook.texts().slice(2).sort()).toEqual(kept.sort());
}

async function suspension(): Promise<void> {
  const hook = await hooked("barred");
  await hook.send("before");
  await until(hook.texts).toEqual(["before"]);
  await world.cluster.run("admin", "suspend", "barred");
  // Either gateway can be the one that delivers.
  for (const gateway of ["gateway-1", "gateway-2"]) {
    const call = Object.assign(new BotWorld(world.cluster), { gateway }).caller(hook.token);
    await until(() => call("Bots/GetMe")).toEqual({ reason: "USER_SUSPENDED" });
  }
  const pending = async () => (await world.admin("Admin/ListBots", { withInboxes: true })).inboxes?.barred?.pending;
  await until(pending).toBeUndefined();
  for (const count of ["1", "2"]) {
    await hook.send(count);
    await until(pending).toBe(count);
  }
  expect(hook.texts()).toEqual(["before"]);
  await world.cluster.run("admin", "suspend", "barred", "--lift");
  await until(hook.texts).toEqual(["before", "1", "2"]);
}

async function grammyAnswersInItsResponse(): Promise<void> {
  const { token } = await world.bot("parrot");
  const [requested, client] = [[] as string[], { apiRoot: world.cluster.url(), canUseWebhookReply: () => true }];
  const bot = new Bot(token, { client });
  bot.command("say", (context) => {
    requested.push(context.match);
    return context.reply(`<b>${context.match}</b>!`, { parse_mode: "HTML" });
  });
  const url = await world.serve(webhookCallback(bot, "http", { secretToken: "a_secret" }));
  await bot.init();
  await bot.api.setWebhook(url, { secret_token: "a_wrong_one" });
  await world.group(ann, "parrot", "parrot");
  await ann("Messages/Send", { conversation: "parrot", text: "/say hello" });
  await until(async () => (await bot.api.getWebhookInfo()).last_error_message).toContain("401");
  await bot.api.setWebhook(url, { secret_token: "a_secret" });
  const last = async () => (await ann("Messages/History", { conversation: "parrot" })).events.at(-1);
  await until(last).toMatchObject({ sender: "parrot", text: "hello!" });
  expect(requested).toEqual(["hello"]);
}

test("updates arrive signed and in order, wait for a failing receiver or a suspension, and reach grammY", async () => {
  await Promise.all([orderAndPolling(), retries(), refusedUpdates(), suspension(), grammyAnswersInItsResponse()]);
});

/** How many updates a gateway has delivered since its start. */
async function deliveredBy(gateway: string): Promise<number> {
  const name = 'stentor_worker_bot_webhook_requests_total{result="delivered"}';
  return (await world.cluster.metric(gateway, name))[0] ?? 0;
}

test("no update is lost or overtaken when the delivering gateway is killed", async () => {
  const [hook, gateways] = [await hooked("steady"), ["gateway-1", "gateway-2"]];
  const sent: string[] = [];
  const send = async (text: string): Promise<void> => {
    const request = { conversation: "steady", text, clientId: randomUUID() };
    await until(() => ann("Messages/Send", request)).toHaveProperty("seq");
    sent.push(text);
  };
  const victims = FIGURES ? ["holder", "broker-1", "holder", "broker-2", "holder", "broker-3"] : ["holder"];
  for (const [round, victim] of victims.entries()) {
    const before = await Promise.all(gateways.map(deliveredBy));
    await send(`probe ${round}`);
    const grown = async () =>
      (await Promise.all(gateways.map(deliveredBy))).findIndex((now, at) => now > (before[at] ?? 0));
    await until(grown).not.toBe(-1);
    const holder = await grown();
    const node = victim === "holder" ? `${gateways[holder]}` : victim;
    world.gateway = `${gateways[1 - holder]}`;

    // The node dies while the receiver has a request open, and with more updates waiting.
    let killed: Promise<unknown> | undefined;
    hook.respond = async (text) => {
      if (text === `round ${round}: 10`) killed ??= world.cluster.run("cluster", "kill", node);
      await Promise.all([killed, sleep(2)]);
      return [204];
    };
    for (const text of numbered(`round ${round}:`, FIGURES ? 300 : 30)) await send(text);
    await until(() => [...new Set(hook.texts())]).toEqual(sent);
    if (FIGURES) await world.cluster.run("cluster", "start", node);
  }
  expect(new Set(hook.attempts.map(({ id, text }) => `${id} ${text}`)).size).toBe(sent.length);
  expect(hook.texts().length, "the open request is repeated").toBeGreaterThan(sent.length);
  await until(hook.inbox).toEqual({});
  console.log(`figure: ${sent.length} updates, ${victims.length} kills, ${hook.texts().length - sent.length} repeats`);
});
