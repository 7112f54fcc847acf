// Users who act through the SDK while others are at the chat.

import { Client } from "../../../clients/web/src/node.js";
import { test as base } from "./chat.js";

export const test = base.extend<{ connect(user: string): Promise<Client> }>({
  connect: async ({ cluster }, use) => {
    const clients: Client[] = [];
    await use(async (user) => {
      const client = new Client({ url: cluster.url(), token: await cluster.token(user, `sdk-${clients.length}`) });
      clients.push(client);
      await client.ready;
      return client;
    });
    await Promise.all(clients.map((client) => client.close()));
  },
});
