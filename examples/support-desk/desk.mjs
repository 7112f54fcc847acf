// A support desk: each ticket is a conversation, and its custom fields hold status, team and agent.
//
//   node desk.mjs open ann "Refund for order 17" team=billing     prints the ticket's id
//   node desk.mjs set TICKET agent=sam status=pending              an empty value removes a field
//   node desk.mjs list status=open team=billing
//
// GATEWAY, CA and KEY are as in docs/sdks/backends.md, "First program".

import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { createBackend, Signer, StentorError, v1 } from "@stentor/client/backend";

const PREFIX = "ticket-";
const { GATEWAY, CA, KEY } = process.env;
const signer = new Signer({ app: "demo", kid: "dev", key: readFileSync(KEY) });
const desk = createBackend({ url: `https://${GATEWAY}`, ca: readFileSync(CA, "utf8"), signer }).asAdmin("desk");

/** The user `support` owns the ticket, so that the customer cannot change its fields. */
async function open(customer, title, ...pairs) {
  const { conversation } = await desk.conversations.create({
    conversation: PREFIX + randomUUID(),
    kind: v1.ConversationKind.GROUP,
    participants: ["support", customer],
    roles: { support: v1.Role.OWNER },
    withoutCaller: true,
    // An agent who is added later reads the whole ticket.
    historyFull: true,
    details: { title, fields: { status: "open", customer, ...fieldsOf(pairs) } },
  });
  console.log(conversation);
}

/** Changes only the named fields. A new agent joins the ticket. */
async function set(conversation, ...pairs) {
  const fields = fieldsOf(pairs);
  if (fields.agent) {
    await desk.conversations.addParticipant({ conversation, user: fields.agent }).catch((error) => {
      if (error.reason !== "ALREADY_PARTICIPANT") throw error;
    });
  }
  await desk.conversations.update({ conversation, details: { fields } });
}

/** The server finds the tickets that have all of these values in an index. `all` fetches page after page. */
async function list(...pairs) {
  const request = { prefix: PREFIX, fields: fieldsOf(pairs), withFields: true };
  for await (const { conversation, details } of desk.admin.findConversations.all(request)) {
    const { status, agent = "-" } = details.fields;
    console.log([conversation, status, agent, details.title].join("\t"));
  }
}

function fieldsOf(pairs) {
  return Object.fromEntries(pairs.map((pair) => /^(.+?)=(.*)$/s.exec(pair)?.slice(1) ?? usage()));
}

function usage() {
  console.error("usage: desk.mjs open CUSTOMER TITLE [NAME=VALUE…] | set TICKET NAME=VALUE… | list [NAME=VALUE…]");
  process.exit(2);
}

const [name, ...words] = process.argv.slice(2);
const command = [open, set, list].find((candidate) => candidate.name === name && words.length >= candidate.length);
try {
  await (command ?? usage)(...words);
} catch (error) {
  if (!(error instanceof StentorError)) throw error;
  console.error(`${error.reason}: ${error.message}`);
  process.exitCode = 1;
}
