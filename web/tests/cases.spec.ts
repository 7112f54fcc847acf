// The table of cases that the Rust SDK answers (cli/stentor/tests/api/cases), asked of this SDK in a browser by each transport.

import { fromJson, type JsonObject, type JsonValue, toJson } from "@bufbuild/protobuf";
import { expect, type JSHandle } from "@playwright/test";
import { file_stentor_v1_api as API } from "@stentor/client/api";
import { runCases } from "./support/cases.js";
import { test } from "./support/chat.js";

/** No device makes these calls on its connection, or `Client` has no wrapper for them. */
const OF_HTTP =
  /^(Admin|Bots|Calls|Cards|Encryption|Gateways|Payments)\/|\/(MoveCursors|ListDevices|RemoveDevice|Signal|SignOut|CreateSignInCode)$/;

/** Wrappers whose names differ from those of their methods. */
const WRAPPERS: Record<string, string> = {
  "Search/Messages": "search",
  "Users/Search": "searchUsers",
  "Conversations/SetAvatar": "setConversationAvatar",
  "Conversations/GetAvatar": "getConversationAvatar",
};

async function bySdk(client: JSHandle, call: string, request: JsonObject): Promise<JsonValue> {
  const methods = API.services.flatMap((service) => service.methods);
  const method = methods.find(({ parent, name }) => `${parent.name}/${name}` === call);
  if (!method) throw new Error(`the API lacks ${call}`);
  const suffix = method.parent.name === "Presence" ? "Presence" : call === "Conversations/Delete" ? "Conversation" : "";
  const ofFiles = method.parent.name === "Files" && (method.name === "Copy" ? "File" : "Files");
  const name = WRAPPERS[call] ?? method.localName + (ofFiles || suffix);
  const answer = await client.evaluate(
    (client, { name, asked, conversation }) =>
      (name === "send" ? client.send(conversation, asked) : client[name](asked)).catch(
        (error: { reason: string }) => error.reason,
      ),
    { name, asked: fromJson(method.input, request) as object, conversation: String(request.conversation ?? "") },
  );
  return typeof answer === "string" ? answer : toJson(method.output, answer);
}

// With three brokers, the gateway routes the calls to several leaders.
test.use({ size: { brokers: 3, gateways: 1 } });

for (const transport of ["webtransport", "websocket"]) {
  test(`the table of cases by ${transport}`, async ({ cluster, newBrowser }) => {
    const [page, url] = [await (await newBrowser()).newPage(), cluster.url()];
    await page.goto(`${url}/chat/`);
    const options = JSON.stringify({
      url,
      transport,
      onlySubscribed: true,
      token: await cluster.token("ann", transport),
    });
    const client: JSHandle = await page.evaluateHandle(
      `import("/stentor.js").then(({ Client }) => new Client(${options}))`,
    );
    expect(await client.evaluate((client) => client.ready.then(() => client.status.transport))).toBe(transport);

    const bySdkCount = await runCases(cluster, transport, OF_HTTP, (call, request) => bySdk(client, call, request));
    expect(bySdkCount).toBeGreaterThan(400);
  });
}
