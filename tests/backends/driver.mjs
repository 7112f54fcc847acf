// Runs the Node SDK for the tests; drivers.py describes the lines.

import { deepStrictEqual } from "node:assert";
import { openAsBlob } from "node:fs";
import { writeFile } from "node:fs/promises";
import { createInterface } from "node:readline";
import { clone, fromJson, toJson } from "@bufbuild/protobuf";
import * as api from "@stentor/client/api";
import { Backend, createBackend, Signer, StentorError, v1, WebhookVerifier } from "@stentor/client/backend";

const stop = new AbortController();
process.on("SIGTERM", () => stop.abort());
const say = (line) => console.log(JSON.stringify(line));
const options = { signal: stop.signal, onError: (error) => say({ recovered: error.reason }) };
const backends = new Map();

let writer;

const hookOf = (added) => ({ method, gateway, headers }) => {
  Object.assign(headers, added);
  return (error) => say({ attempt: [method, gateway, error?.reason ?? ""] });
};

function clientOf({ backend: { headers, byConstructor, ...config }, who }) {
  const key = JSON.stringify([headers, byConstructor, config]);
  const make = byConstructor ? (options) => new Backend(options) : createBackend;
  if (!backends.has(key))
    backends.set(key, make({ ...config, signer: new Signer(config.signer), onAttempt: headers && hookOf(headers) }));
  const backend = backends.get(key);
  if (who.admin) return backend.asAdmin(who.admin);
  if (!who.token) return backend.asUser(who.user, who.device);
  const tokens = who.token.split(" ");
  if (tokens.length === 1) return backend.withToken(who.token);
  return backend.withToken(async () => {
    const token = tokens.length > 1 ? tokens.shift() : tokens[0];
    if (token === "fail") throw new Error("no token");
    return token;
  });
}

async function collect(items, schema) {
  const all = [];
  for await (const item of items) all.push(schema ? toJson(schema, item) : item);
  return all;
}

async function unary(command) {
  const [service, name] = command.method.split("/");
  const method = api[service].methods.find((method) => method.name === name);
  const client = clientOf(command);
  const call = client[service.toLowerCase()][method.localName];
  const request = fromJson(method.input, command.request);
  const before = clone(method.input, request);
  try {
    if (command.op === "call") return toJson(method.output, await call(request, { signal: stop.signal }));
    if (command.op === "pages") return await collect(call.pages(request), method.output);
    if (command.op === "history") return await collect(client.history(request), method.output.field.events.message);
    return await collect(call.all(request), method.output.fields.findLast((it) => it.fieldKind === "list").message);
  } finally {
    deepStrictEqual(request, before);
  }
}

const operations = {
  sign: ({ signer, claims }) => new Signer(signer).sign(claims),
  verify({ secrets, body, headers, nowMs }) {
    const event = new WebhookVerifier(secrets).verify(Buffer.from(body, "base64"), headers, nowMs);
    return { ...event, entry: event.entry ? toJson(api.FeedEntrySchema, event.entry) : null };
  },
  verifyAll({ secrets, body, headers, nowMs }) {
    const events = new WebhookVerifier(secrets).verifyAll(Buffer.from(body, "base64"), headers, nowMs);
    return events.map((event) => ({ ...event, entry: event.entry ? toJson(api.FeedEntrySchema, event.entry) : null }));
  },
  async subscribe(command) {
    const subscription = clientOf(command).subscribe(fromJson(api.SubscribeRequestSchema, command.request), options);
    for await (const response of subscription) say({ item: toJson(api.SubscribeResponseSchema, response) });
    return subscription.cursors.map(({ conversation, seq }) => ({ conversation, seq: String(seq) }));
  },
  async presence(command) {
    for await (const response of clientOf(command).watchPresence(command.request, options))
      say({ item: toJson(v1.GetPresenceResponseSchema, response) });
  },
  upload: async (command) => clientOf(command).upload(command.conversation, await openAsBlob(command.path), command.file),
  download: (command) => writeFile(command.path, clientOf(command).download(command.conversation, command.id)),
  answer(command) {
    writer = clientOf(command).streamAnswer(fromJson(v1.SendSchema, command.request), options);
  },
  write({ text }) {
    for (const unit of text.split("")) writer.write(unit);
  },
  end: async () => toJson(v1.SentSchema, await writer.end()),
  async burst(command) {
    const [client, { conversation }, reasons] = [clientOf(command), command, {}];
    const send = (_, number) => client.messages.send({ conversation, text: String(number) });
    for (const { reason: error } of await Promise.allSettled(Array.from({ length: command.count }, send))) {
      const reason = error ? (error.reason ?? String(error)) : "";
      reasons[reason] = (reasons[reason] ?? 0) + 1;
    }
    return reasons;
  },
  feed: (command) =>
    clientOf(command).consumeFeed({ ...command.feed, ...options }, (entries) => {
      for (const entry of entries) {
        if (command.failOn && entry.event?.content.value === command.failOn) throw new Error("HANDLER");
        say({ item: toJson(api.FeedEntrySchema, entry) });
      }
    }),
};

const run = async (command) => (operations[command.op] ?? unary)(command);

function inBackground(command) {
  run(command).catch(String).then((item) => say({ item }));
}

for await (const line of createInterface({ input: process.stdin })) {
  const command = JSON.parse(line);
  try {
    say({ result: (await (command.background ? inBackground : run)(command)) ?? null });
  } catch (error) {
    const { message, retryable, maybeDone: unknown, clientId, firstTryMs, retryAfterMs } = error;
    const reason = error instanceof StentorError ? error.reason : message;
    say({ error: { reason, message, retryable, unknown, clientId, firstTryMs: Number(firstTryMs), retryAfterMs } });
  }
}
