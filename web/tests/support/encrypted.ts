// Devices with end-to-end encryption, in Node and in pages that have only the served SDK.

import type { BrowserContext, Page } from "@playwright/test";
import * as sdk from "../../../clients/web/src/node.js";
import { test as base } from "./chat.js";
import type { Cluster } from "./cluster.js";

declare global {
  var stentor: typeof sdk;
}

/** Sets the app's policy, and waits until a gateway announces it. `url` is where this process reaches that gateway. */
export async function setPolicy(cluster: Cluster, mode: "allow" | "require", url?: string): Promise<void> {
  await cluster.run("admin", "config", "set", `encryption.mode=${mode}`);
  const token = await cluster.token("policy");
  const announced = async (gateway: string): Promise<unknown> => {
    const client = new sdk.Client({ url: url ?? cluster.url(gateway), token });
    await client.ready;
    const { status } = client;
    await client.close();
    return status.state === "online" && status.encryption;
  };
  const wanted = mode === "allow" ? sdk.EncryptionMode.ALLOW : sdk.EncryptionMode.REQUIRE;
  await cluster.everywhere(async (gateway) => (await announced(gateway)) === wanted);
}

/** The last 100 messages, with the cause in place of one that cannot be decrypted. */
export async function textsOf(client: sdk.Client, conversation: string): Promise<string[]> {
  const { events } = await client.history({ conversation, limit: 100, messagesOnly: true });
  return events.filter(sdk.isMessage).map((event) => sdk.whyUndecryptable(event) ?? String(event.content.value));
}

/** Opens a page whose `client` has published its keys. `stentor` has the exports of the served modules. */
export async function openPage(
  context: BrowserContext,
  url: string,
  token: string,
  at = `${url}/chat/`,
): Promise<Page> {
  const page = await context.newPage();
  await page.goto(at);
  await page.evaluate(
    async ({ url, token }) => {
      globalThis.stentor = await import(`${url}/stentor-encryption.js`);
      globalThis.client = new stentor.Client({ url, token, transport: "websocket", encryption: true });
      await stentor.keysOf(client).getStatus();
    },
    { url, token },
  );
  return page;
}

export function textsIn(page: Page, conversation: string): Promise<string[]> {
  return page.evaluate(async (conversation) => {
    const { events } = await client.history({ conversation, limit: 100 });
    return events.filter(stentor.isMessage).map((it) => stentor.whyUndecryptable(it) ?? String(it.content.value));
  }, conversation);
}

interface Fixtures {
  /** A connected device in Node. Without other options it has encryption, and its keys are published. */
  device(user: string, options?: Partial<sdk.ClientOptions>): Promise<sdk.Client>;
}

export const test = base.extend<Fixtures>({
  device: async ({ cluster }, use) => {
    const clients: sdk.Client[] = [];
    await use(async (user, options) => {
      const token = await cluster.token(user, options?.device ?? "node");
      const encryption = { store: new sdk.MemoryRowStore() };
      const client = new sdk.Client({ url: cluster.url(), token, encryption, ...options });
      clients.push(client);
      await (options ? client.ready : sdk.keysOf(client).getStatus());
      return client;
    });
    await Promise.all(clients.map((client) => client.close()));
  },
});
