import { readFileSync } from "node:fs";
import { Client, text } from "@stentor/client";

const { GATEWAY, CA, TOKEN } = process.env;
const client = new Client({ url: `https://${GATEWAY}`, ca: readFileSync(CA, "utf8"), token: TOKEN });
const conversation = await client.direct("bob");
await client.send(conversation, "hello from Node");
const { events } = await client.history({ conversation, limit: 1 });
for (const event of events) console.log(`${event.sender}: ${text(event)}`);
await client.close();
