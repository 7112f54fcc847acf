import { readFileSync } from "node:fs";
import { createBackend, Signer, text, v1 } from "@stentor/client/backend";

const { GATEWAY, CA, KEY } = process.env;
const signer = new Signer({ app: "demo", kid: "dev", key: readFileSync(KEY) });
console.log("token:", signer.sign({ user: "bob", device: "phone" }));

const backend = createBackend({ url: `https://${GATEWAY}`, ca: readFileSync(CA, "utf8"), signer });
const { conversation } = await backend.asAdmin("shop").conversations.create({
  kind: v1.ConversationKind.GROUP, participants: ["ann", "bob"], roles: { ann: v1.Role.OWNER }, withoutCaller: true,
});

const ann = backend.asUser("ann");
await ann.messages.send({ conversation, text: "your order has shipped" });
for await (const { user } of ann.conversations.listParticipants.all({ conversation })) console.log("participant:", user);

for await (const { events, upToDate } of backend.asUser("bob").subscribe({ conversation })) {
  for (const event of events) if (text(event)) console.log(`${event.sender}: ${text(event)}`);
  if (upToDate) break;
}

await backend.asUser("eve").messages.send({ conversation, text: "hello" })
  .catch((error) => console.log("refused:", error.reason));
