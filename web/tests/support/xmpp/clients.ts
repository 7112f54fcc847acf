// Unmodified XMPP clients, each with a direct chat and a room, used as a person or a program uses them.

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { dirname, extname, join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import type { Browser } from "@playwright/test";
import { ROOT } from "../docs.js";
import { listen } from "../loopback.js";

export type Chat = "direct" | "group";

/** `direct` and `group` are JIDs. */
export interface Account extends Record<Chat, string> {
  jid: string;
  password: string;
  port: number;
  ca: string;
}

export interface Traffic {
  sent: boolean;
  xml: string;
}

export interface Running {
  say(chat: Chat, text: string): Promise<unknown>;
  /** The texts that the client shows, in order. */
  shown(chat: Chat): Promise<string[]>;
  /** The XML of all its connections. */
  traffic(): Traffic[];
  stop(): Promise<unknown>;
}

interface Surroundings {
  folder: string;
  browser: Browser;
}

export interface XmppClient {
  transport: "starttls" | "tls" | "websocket";
  /** After a failed resumption, it sends unacknowledged messages again. */
  resends: boolean;
  /** It recognizes a repeated message by its stanza id. */
  deduplicates: boolean;
  start(account: Account, surroundings: Surroundings): Promise<Running>;
}

const run = promisify(execFile);

async function install(client: string): Promise<string> {
  return (await run(join(ROOT, "tests/xmpp.sh"), ["install", client])).stdout.trim();
}

async function slixmpp(account: Account): Promise<Running> {
  const program = spawn(await install("slixmpp"), [join(import.meta.dirname, "slixmpp_client.py")], {
    env: { ...process.env, ACCOUNT: JSON.stringify(account) },
    stdio: ["pipe", "pipe", "inherit"],
  });
  const [ended, traffic] = [once(program, "close"), [] as Traffic[]];
  const shown: Record<Chat, string[]> = { direct: [], group: [] };
  createInterface(program.stdout).on("line", (line) => {
    const event: Traffic | { chat: Chat; text: string } = JSON.parse(line);
    if ("chat" in event) shown[event.chat].push(event.text);
    else traffic.push(event);
  });
  return {
    say: async (chat, text) => program.stdin.write(`${chat} ${text}\n`),
    shown: async (chat) => shown[chat],
    traffic: () => traffic,
    stop: () => Promise.all([program.kill("SIGKILL"), ended]),
  };
}

const TYPES: Record<string, string> = { ".js": "text/javascript", ".css": "text/css", ".json": "application/json" };

async function converse(account: Account, { browser }: Surroundings): Promise<Running> {
  const dist = await install("converse");
  const settings = {
    websocket_url: `ws://127.0.0.1:${account.port}/xmpp-websocket`,
    discover_connection_methods: false,
    auto_login: true,
    jid: account.jid,
    password: account.password,
    auto_join_private_chats: [account.direct],
    view_mode: "overlayed",
    assets_path: "/",
    i18n: "en",
  };
  const html = `<!doctype html><meta charset="utf-8"><link rel="stylesheet" href="/converse.min.css">
<script type="module">import converse from "/converse.min.js"; converse.initialize(${JSON.stringify(settings)})</script>`;
  const site = createServer(async ({ url = "/" }, response) => {
    const path = new URL(url, "http://site").pathname;
    const body = path === "/" ? html : await readFile(join(dist, path)).catch(() => undefined);
    response.writeHead(body ? 200 : 404, { "content-type": TYPES[extname(path)] ?? "text/html" }).end(body);
  });
  const [page, traffic] = [await browser.newPage(), [] as Traffic[]];
  page.on("websocket", (socket) => {
    socket.on("framesent", ({ payload }) => traffic.push({ sent: true, xml: String(payload) }));
    socket.on("framereceived", ({ payload }) => traffic.push({ sent: false, xml: String(payload) }));
  });
  await page.goto(`http://127.0.0.1:${await listen(site)}/`);
  const box = { direct: page.locator("converse-chat"), group: page.locator("converse-muc") };
  return {
    async say(chat, text) {
      await box[chat].locator(".chat-textarea").fill(text);
      await box[chat].locator(".chat-textarea").press("Enter");
    },
    // It draws only the 100 messages around the scroll position.
    shown: (chat) =>
      box[chat].evaluate((view: Element & { model?: { messages: Map<string, string>[] } }) =>
        (view.model?.messages ?? []).map((message) => message.get("message") ?? ""),
      ),
    traffic: () => traffic,
    stop: () => page.close().finally(() => site.close().closeAllConnections()),
  };
}

async function profanity(account: Account, { folder }: Surroundings): Promise<Running> {
  const root = await install("profanity");
  const files = {
    "data/profanity/accounts": `[test]\nenabled=true\njid=${account.jid}\npassword=${account.password}
server=127.0.0.1\nport=${account.port}\nresource=profanity\nmuc.nick=${account.jid.split("@")[0]}\n`,
    "config/profanity/profrc": "[connection]\nreconnect=1\n[logging]\nrotate=false\n[ui]\ninpblock=20\n",
    log: "",
  };
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  const env = {
    PATH: `${root}/usr/bin:${process.env.PATH}`,
    LD_LIBRARY_PATH: ["x86_64", "aarch64"].map((cpu) => `${root}/usr/lib/${cpu}-linux-gnu`).join(":"),
    LANG: "C.UTF-8",
    HOME: folder,
    XDG_CONFIG_HOME: join(folder, "config"),
    XDG_DATA_HOME: join(folder, "data"),
    SSL_CERT_FILE: account.ca,
  };
  const tmux = async (...words: string[]) => (await run("tmux", ["-S", "tmux", ...words], { env, cwd: folder })).stdout;
  const type = (line: string) => tmux("send-keys", "-l", `${line}\r`);
  await tmux(
    "new-session",
    "-d",
    "-x160",
    "-y900",
    "profanity",
    "-a",
    "test",
    "-l",
    "DEBUG",
    "-f",
    join(folder, "log"),
  );
  // The room opens by its bookmark. Window numbers vary, since the server's notice opens a window too.
  const open = (chat: Chat) => type(`/win ${account[chat]}`);
  let hasDirect = false;
  return {
    async say(chat, text) {
      if (chat === "direct" && !hasDirect) await type(`/win 1\r/msg ${account.direct}`);
      hasDirect ||= chat === "direct";
      await open(chat);
      await type(text);
    },
    async shown(chat) {
      await open(chat);
      return [...(await tmux("capture-pane", "-p")).matchAll(/^\S+ .*?: (\S+ \d+)/gm)].map(([, text = ""]) => text);
    },
    traffic: () =>
      [...readFileSync(join(folder, "log"), "utf8").matchAll(/ (SENT|RECV): (.*)/g)].map(([, way, xml = ""]) => ({
        sent: way === "SENT",
        xml,
      })),
    stop: () => tmux("kill-server"),
  };
}

export const CLIENTS: Record<string, XmppClient> = {
  slixmpp: { start: slixmpp, transport: "tls", resends: true, deduplicates: true },
  "converse.js": { start: converse, transport: "websocket", resends: false, deduplicates: true },
  profanity: { start: profanity, transport: "starttls", resends: false, deduplicates: false },
};

/** The bodies of the client's messages that a gateway has acknowledged by XEP-0198. */
export function acknowledged(traffic: Traffic[]): string[] {
  const bodies = new Set<string>();
  let stanzas: string[] = [];
  for (const { sent, xml } of traffic) {
    if (sent && /^<enable\b/.test(xml)) stanzas = [];
    else if (sent && /^<(message|presence|iq)\b/.test(xml)) stanzas.push(xml);
    const handled = sent ? 0 : Number(/^<a\b[^>]* h=["'](\d+)/.exec(xml)?.[1] ?? 0);
    for (const stanza of stanzas.slice(0, handled)) bodies.add(/<body[^>]*>(.*?)</.exec(stanza)?.[1] ?? "");
  }
  return [...bodies].filter(Boolean);
}

/** How often the client has entered a room. The subject is the last step of a join. */
export function joins(traffic: Traffic[]): number {
  return traffic.filter(({ sent, xml }) => !sent && /^<message\b.*<subject\b/.test(xml)).length;
}
