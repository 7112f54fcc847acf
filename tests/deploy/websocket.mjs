// Sends one message by WebSocket and prints its `seq`. Usage: websocket.mjs HOST:PORT CA TOKEN CONVERSATION TEXT
import { readFileSync } from "node:fs";
import { Client } from "@stentor/client";

const [server, ca, token, conversation, text] = process.argv.slice(2);
const client = new Client({ url: `https://${server}`, ca: readFileSync(ca, "utf8"), token, transport: "websocket" });
console.log(String((await client.send(conversation, text)).seq));
await client.close();
