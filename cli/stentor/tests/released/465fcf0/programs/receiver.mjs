import { createServer } from "node:http";
import { buffer } from "node:stream/consumers";
import { text } from "@stentor/client";
import { WebhookVerifier } from "@stentor/client/backend";

const verifier = new WebhookVerifier(process.env.SECRET);

createServer(async (request, response) => {
  if (!(request.headers["content-length"] <= 1 << 20)) return response.writeHead(413).end();
  try {
    const { type, entry } = verifier.verify(await buffer(request), request.headers);
    if (type === "message.created") console.log(entry.conversation, text(entry.event));
    response.writeHead(204).end();
  } catch (error) {
    response.writeHead(400).end(error.reason);
  }
}).listen(process.env.PORT, "127.0.0.1");
