import { readFileSync } from "node:fs";
import { Client, ConversationKind, FileRowStore, keysOf } from "@stentor/client";

const { GATEWAY: url, TOKEN: token, CA } = process.env;
const encryption = { store: new FileRowStore("keys") };
const client = new Client({ url, token, ca: readFileSync(CA, "utf8"), encryption });
const { conversation } = await client.create({ kind: ConversationKind.GROUP, encrypted: true });
await client.send(conversation, "only for members");
const { events } = await client.history({ conversation, messagesOnly: true });
const { members } = await keysOf(client).listMembers({ conversation });
console.log(`${events.at(-1).content.value}: ${members.map(({ user }) => user)}`);
await client.close();
