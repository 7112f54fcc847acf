// The same bot on two unmodified libraries, and calls of the Bot API without a library.

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Bot, InlineKeyboard, InputFile, Keyboard } from "grammy";
import { ROOT } from "../docs.js";

export interface Settings {
  gateway: string;
  token: string;
  /** The address of its mini-app. */
  app: string;
}

export interface Running {
  /** The texts that it has got, without commands. */
  texts: string[];
  stop(): Promise<unknown>;
}

async function onPython({ gateway, token, app }: Settings): Promise<Running> {
  const python = execFileSync(join(ROOT, "scripts/python.sh"), { encoding: "utf8" }).trim();
  const env = { ...process.env, STENTOR_URL: gateway, BOT_TOKEN: token, APP_URL: app, no_proxy: "*" };
  const program = spawn(python, [join(import.meta.dirname, "bot.py")], { env });
  const [lines, ended, texts] = [createInterface(program.stdout), once(program, "close"), [] as string[]];
  let errors = "";
  program.stderr.on("data", (chunk) => (errors += chunk));
  await Promise.race([once(lines, "line"), ended.then(() => Promise.reject(new Error(errors)))]);
  lines.on("line", (line) => texts.push(line));
  return { texts, stop: () => Promise.all([program.kill("SIGKILL"), ended]) };
}

async function onGrammy({ gateway, token, app }: Settings): Promise<Running> {
  const [bot, texts] = [new Bot(token, { client: { apiRoot: gateway } }), [] as string[]];
  const teas = new InlineKeyboard().text("Green", "green").text("Black", "black");
  const prices = [
    { label: "Tea", amount: 400 },
    { label: "Cup", amount: 50 },
  ];
  bot.command("menu", (ctx) => ctx.reply("Which tea?", { reply_markup: teas }));
  bot.command("poll", (ctx) => ctx.replyWithPoll("Milk?", ["yes", "no"], { is_anonymous: false }));
  bot.command("buy", (ctx) => ctx.replyWithInvoice("Tea", "One cup", "order-1", "EUR", prices));
  bot.command("app", (ctx) => ctx.reply("Open it", { reply_markup: new Keyboard().webApp("Colours", app) }));
  bot.command("about", async (ctx) => {
    const [chat, { user, status }] = [await ctx.getChat(), await ctx.getAuthor()];
    await ctx.reply(`${user.username} is a ${status} of a ${chat.type} chat`);
  });
  bot.on("message:text", (ctx) => {
    texts.push(ctx.msg.text);
    return ctx.reply(`*Echo:* ${ctx.msg.text.replace(/[_*[\]()~`>#+\-=|{}.!\\]/g, "\\$&")}`, {
      parse_mode: "MarkdownV2",
    });
  });
  bot.on("callback_query:data", async (ctx) => {
    await ctx.answerCallbackQuery("Noted");
    await ctx.editMessageText(`You chose ${ctx.callbackQuery.data}`);
  });
  bot.on("message:photo", async (ctx) => {
    const [size, { file_path }] = [ctx.msg.photo.at(-1), await ctx.getFile()];
    const content = await (await fetch(`${gateway}/file/bot${token}/${file_path}`)).arrayBuffer();
    const caption = `${size?.width} by ${size?.height}`;
    await ctx.replyWithPhoto(new InputFile(new Uint8Array(content), "back.jpg"), { caption });
  });
  bot.on("poll_answer", ({ api, pollAnswer }) =>
    api.sendMessage(pollAnswer.user?.id ?? 0, `Vote ${pollAnswer.option_ids[0]}`),
  );
  bot.preCheckoutQuery("order-1", (ctx) => ctx.answerPreCheckoutQuery(true));
  bot.on("message:successful_payment", (ctx) => {
    const { total_amount, currency, invoice_payload } = ctx.msg.successful_payment;
    return ctx.reply(`Got ${total_amount} ${currency} for ${invoice_payload}`);
  });
  bot.on("message:web_app_data", (ctx) => {
    const { button_text, data } = ctx.msg.web_app_data;
    return ctx.reply(`${button_text}: ${data}`, { reply_markup: { remove_keyboard: true } });
  });
  // An answer can be lost with a gateway.
  bot.catch(({ message }) => console.log(`grammY: ${message}`));
  await bot.api.setMyCommands([{ command: "menu", description: "Choose a tea" }]);
  await new Promise((started, failed) => bot.start({ onStart: started }).catch(failed));
  return { texts, stop: () => bot.stop() };
}

export const LIBRARIES = { "python-telegram-bot": onPython, grammY: onGrammy };

/** Returns the `result` of a call, or the body of its error with the HTTP `status`. */
export type Telegram = (method: string, params?: object) => ReturnType<Response["json"]>;

const results: [method: string, result: unknown][] = [];

/** Throws unless aiogram's models accept every result that `telegram` has returned so far. */
export function checkResults(): void {
  if (!results.length) return;
  const python = execFileSync(join(ROOT, "scripts/python.sh"), { encoding: "utf8" }).trim();
  execFileSync(python, [join(import.meta.dirname, "models.py")], { input: JSON.stringify(results.splice(0)) });
}

export function telegram(gateway: string, token: string): Telegram {
  return async (method, params = {}) => {
    const json = { headers: { "content-type": "application/json" }, body: JSON.stringify(params) };
    const request = params instanceof FormData ? { body: params } : json;
    const response = await fetch(`${gateway}/bot${token}/${method}`, { method: "POST", ...request });
    const body = await response.json();
    if (body.ok) results.push([method, body.result]);
    return body.ok ? body.result : { ...body, status: response.status };
  };
}

export const scopes = (...names: string[]) => names.map((name) => `BOT_SCOPE_${name}`);
