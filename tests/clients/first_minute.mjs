// The first minute of a backend in Node with @connectrpc/connect-node, by the Connect protocol over HTTP/1.1 and over
// HTTP/2, with JSON and with protobuf: create a conversation, send, read, follow live events. Must end with an error when
// anything is not as it should be.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createFileRegistry, fromBinary } from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { Code, ConnectError, createClient } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-node";

const [address, ca, token, descriptors] = process.argv.slice(2);
const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, readFileSync(descriptors)));
const service = (name) => registry.getService(`stentor.v1.${name}`);
const authorize = (next) => (request) => {
  request.header.set("authorization", `Bearer ${token}`);
  return next(request);
};

async function firstMinute(httpVersion, useBinaryFormat) {
  const transport = createConnectTransport({
    baseUrl: `https://${address}`,
    httpVersion,
    useBinaryFormat,
    nodeOptions: { ca: readFileSync(ca) },
    interceptors: [authorize],
  });
  const conversations = createClient(service("Conversations"), transport);
  const messages = createClient(service("Messages"), transport);
  const { conversation } = await conversations.create({ kind: 2, participants: ["bob"] });
  const sent = await messages.send({ conversation, text: "hello" });
  const page = await messages.history({ conversation });
  const last = page.events.at(-1);
  assert.deepEqual([last.seq, last.content], [sent.seq, { case: "text", value: "hello" }]);

  const stop = new AbortController();
  for await (const told of messages.subscribe({ conversation, fromHead: true }, { signal: stop.signal })) {
    if (told.upToDate) await messages.send({ conversation, text: "live" });
    if (told.events.length > 0) {
      assert.deepEqual(told.events.map((event) => event.content.value), ["live"]);
      break;
    }
  }
  stop.abort();

  await assert.rejects(messages.send({ conversation: "nowhere", text: "x" }), (error) => {
    assert.ok(error instanceof ConnectError && error.code === Code.NotFound, String(error));
    return true;
  });
}

await firstMinute("1.1", false);
await firstMinute("2", true);
console.log("first_minute.mjs ok");
process.exit(0);
