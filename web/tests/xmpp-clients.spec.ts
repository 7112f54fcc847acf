// slixmpp, converse.js and profanity talk with people in the chat, directly and in a group, while their gateway is killed.

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "@playwright/test";
import { group, stored, type Tab, test } from "./support/chat.js";
import type { Cluster } from "./support/cluster.js";
import { Balancer } from "./support/xmpp/balancer.js";
import { acknowledged, type Chat, CLIENTS, joins, type Running, type XmppClient } from "./support/xmpp/clients.js";

const KILLS = Number(process.env.STENTOR_XMPP_KILLS ?? 1);
const CHATS = ["group", "direct"] as const;
/** More than a room's history on joining. */
const MISSED = 25;
const OFTEN = { intervals: [50] };

test.use({ size: { gateways: 3, shards: 2, flags: ["--xmpp"] } });

/** The client's gateways. The people in the chat use gateway-1. */
const gateway = (round: number): string => `gateway-${2 + (round % 2)}`;

function port(cluster: Cluster, name: string, transport: XmppClient["transport"]): number {
  const address = cluster.node(name).xmpp?.[transport];
  return Number(/:(\d+)/.exec(address ?? "")?.[1]);
}

async function devicePassword(cluster: Cluster, user: string): Promise<string> {
  const token = await cluster.token(user);
  return (await cluster.call<{ password: string }>("Users/CreateDevicePassword", { device: "xmpp" }, token)).password;
}

/** One party's numbered messages in one chat. */
class Writer {
  readonly texts: string[] = [];

  constructor(
    readonly prefix: string,
    readonly say: (text: string) => Promise<unknown>,
  ) {}

  compose(): string {
    const text = `${this.prefix} ${this.texts.length + 1}`;
    this.texts.push(text);
    return text;
  }

  async next(): Promise<string> {
    const text = this.compose();
    await this.say(text);
    return text;
  }

  among(texts: string[]): string[] {
    return texts.map((text) => text.trim()).filter((text) => text.startsWith(`${this.prefix} `));
  }
}

interface Talk {
  kind: XmppClient;
  client: Running;
  tabs: Record<Chat, Tab>;
  stored(chat: Chat): Promise<string[]>;
  /** Sends from another device of the person in that chat. */
  sendAll(chat: Chat, texts: string[]): Promise<void>;
  /** Kills the gateway. The client reaches the next one after `meanwhile`. */
  outage(meanwhile: () => Promise<unknown>): Promise<unknown>;
}

/** All four parties write before and during the kill; the people in the chat go on while the client is away. */
async function talkThroughKill(round: number, { kind, client, tabs, stored, sendAll, outage }: Talk): Promise<string> {
  const chats = CHATS.map((chat) => ({
    chat,
    web: new Writer(`w${chat[0]}${round}`, (text) => tabs[chat].say(text)),
    xmpp: new Writer(`x${chat[0]}${round}`, (text) => client.say(chat, text)),
  }));
  const sent = (text: string) => client.traffic().some(({ sent, xml }) => sent && xml.includes(`>${text}</body>`));
  const fromClient = async (): Promise<void> => {
    for (const { xmpp } of chats) {
      const text = await xmpp.next();
      await expect.poll(() => sent(text), { intervals: [2], message: `${text} is sent` }).toBe(true);
    }
  };
  const joined = joins(client.traffic());
  await fromClient();
  // The people keep the client's pace. Otherwise a slow page gets more messages, which make it slower still.
  let typed: Promise<unknown> = Promise.resolve();
  for (let count = 0; count < 2 + (round % 3); count++) {
    typed = typed.then(() => Promise.all(chats.map(({ web }) => web.next())));
    await fromClient();
  }
  const missed = chats.map(async ({ chat, web }) => {
    await typed;
    await expect(tabs[chat].list.locator("article[data-seq]").last()).toContainText(await web.next());
    await sendAll(
      chat,
      Array.from({ length: MISSED }, () => web.compose()),
    );
  });
  await outage(() => Promise.all(missed));
  await expect.poll(() => joins(client.traffic()), { ...OFTEN, message: "the client rejoins" }).toBeGreaterThan(joined);
  await fromClient();
  await Promise.all(chats.map(({ web }) => web.next()));

  const count = { received: 0, repeated: 0, sent: 0, dropped: 0 };
  for (const { chat, web, xmpp } of chats) {
    let shown: string[] = [];
    await expect(async () => {
      shown = web.among(await client.shown(chat));
      expect([...new Set(shown)]).toEqual(web.texts);
    }).toPass({ ...OFTEN, timeout: 30_000 });
    const repeated = shown.length - web.texts.length;
    if (kind.deduplicates) expect(repeated).toBe(0);

    await expect(tabs[chat].texts.getByText(xmpp.texts.at(-1) as string, { exact: true })).toBeVisible();
    const arrived = xmpp.among(await stored(chat));
    const owed = kind.resends ? xmpp.texts : xmpp.among(acknowledged(client.traffic()));
    expect(owed.length).toBeGreaterThan(0);
    expect(arrived).toEqual(xmpp.texts.filter((text) => owed.includes(text) || arrived.includes(text)));
    expect(xmpp.among(await tabs[chat].texts.allInnerTexts())).toEqual(arrived);

    count.received += web.texts.length;
    count.repeated += repeated;
    count.sent += xmpp.texts.length;
    count.dropped += xmpp.texts.length - arrived.length;
  }
  return JSON.stringify(count);
}

for (const [name, kind] of Object.entries(CLIENTS)) {
  const tag = name === "converse.js" ? ["@soak"] : [];
  test(`${name} talks with the chat through a killed gateway`, { tag }, async ({ cluster, visit, browser }, info) => {
    test.setTimeout(120_000 + KILLS * 120_000);
    const user = name.replace(".", "");
    const [partner, member, room] = [`ann-${user}`, `bob-${user}`, `tea-${user}`];
    await group(cluster, room, member, user);
    const conversations = { direct: `direct/${partner}/${user}`, group: room };
    const balancer = new Balancer(port(cluster, gateway(0), kind.transport));
    const account = {
      jid: `${user}@localhost`,
      password: await devicePassword(cluster, user),
      direct: `${partner}@localhost`,
      group: `${room}@rooms.localhost`,
      port: await balancer.listen(),
      ca: cluster.file.ca,
    };
    const folder = join(cluster.dir, user);
    mkdirSync(folder);
    const [client, direct, inGroup] = await Promise.all([
      kind.start(account, { folder, browser }),
      visit(partner, { more: `with=${user}` }),
      visit(member, { more: `open=${room}` }),
    ]);
    try {
      await expect.poll(() => joins(client.traffic()), { ...OFTEN, message: "the client joins" }).toBeGreaterThan(0);
      for (let round = 0; round < KILLS; round++) {
        const figures = await talkThroughKill(round, {
          kind,
          client,
          tabs: { direct, group: inGroup },
          stored: (chat) => stored(cluster, user, conversations[chat]),
          sendAll: (chat, texts) => cluster.send(chat === "direct" ? partner : member, conversations[chat], texts),
          outage(meanwhile) {
            cluster.signal(gateway(round), "SIGKILL");
            balancer.backend = meanwhile().then(() => port(cluster, gateway(round + 1), kind.transport));
            return balancer.backend;
          },
        }).finally(() => cluster.run("cluster", "start", gateway(round)));
        console.log(`figure: ${name}, kill ${round + 1}: ${figures}`);
      }
    } finally {
      const lines = client.traffic().map(({ sent, xml }) => `${sent ? ">" : "<"} ${xml}\n`);
      writeFileSync(info.outputPath("xmpp.log"), lines.join(""));
      await client.stop();
      balancer.close();
    }
  });
}
