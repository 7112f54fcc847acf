import { createServer } from "node:http";
import { buffer } from "node:stream/consumers";
import { text, WebhookVerifier } from "@stentor/client/backend";

const verifier = new WebhookVerifier(process.env.SECRET);

createServer(async (request, response) => {
  if (!(request.headers["content-length"] <= 1 << 20)) return response.writeHead(413).end();
  try {
    for (const { type, entry } of verifier.verifyAll(await buffer(request), request.headers))
      if (type === "message.created") console.log(entry.conversation, text(entry.event));
    response.writeHead(204).end();
  } catch (error) {
    response.writeHead(401).end(error.reason);
  }
}).listen(process.env.PORT, "127.0.0.1");
