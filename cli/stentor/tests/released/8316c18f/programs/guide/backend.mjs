import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { createBackend, Signer, v1 } from "@stentor/client/backend";

const cluster = JSON.parse(readFileSync(`${process.env.STENTOR_DIR}/cluster.json`, "utf8"));
const gateway = cluster.nodes.find((node) => node.role === "gateway").quic;
const { kid, private_key } = cluster.signing_key;
const signer = new Signer({ app: cluster.app, kid, key: readFileSync(private_key) });
const admin = createBackend({ url: `https://${gateway}`, ca: readFileSync(cluster.ca, "utf8"), signer }).asAdmin("backend");

const unless = (reason) => (error) => {
  if (error.reason !== reason) throw error;
};
const team = { conversation: "team", kind: v1.ConversationKind.GROUP, historyFull: true, details: { title: "Team" } };
await admin.conversations.create(team).catch(unless("ALREADY_EXISTS"));

// Replace this with your own sign-in.
const accounts = new Map(["ann", "bob"].map((user) => [`Basic ${btoa(`${user}:secret`)}`, user]));

async function respond(request, response) {
  const { pathname, searchParams } = new URL(request.url, "http://localhost");
  if (pathname !== "/session") {
    const content = readFileSync(`dist${pathname === "/" ? "/index.html" : pathname}`);
    const type = { js: "text/javascript", wasm: "application/wasm" }[pathname.split(".").pop()] ?? "text/html";
    return response.writeHead(200, { "content-type": type }).end(content);
  }
  const user = accounts.get(request.headers.authorization);
  if (!user) return response.writeHead(401, { "www-authenticate": 'Basic realm="messenger"' }).end();
  await admin.conversations.addParticipant({ conversation: "team", user }).catch(unless("ALREADY_PARTICIPANT"));
  const token = signer.sign({ user, device: searchParams.get("device") });
  response.writeHead(200, { "cache-control": "no-store" }).end(JSON.stringify({ url: `http://${gateway}`, token }));
}

const server = createServer((request, response) =>
  respond(request, response).catch((error) => response.writeHead(error.code === "ENOENT" ? 404 : 500).end()),
);
server.listen(process.env.PORT ?? 8000, "127.0.0.1", () => console.log(`http://127.0.0.1:${server.address().port}/`));
