// The table of cases that the Rust SDK answers (crates/cli/tests/api/cases), asked of this SDK in a browser by each transport.
// `STENTOR_CASES` names the table.

import { readFileSync } from "node:fs";
import { fromJson, type JsonObject, type JsonValue, toJson } from "@bufbuild/protobuf";
import { expect, type JSHandle } from "@playwright/test";
import { file_stentor_v1_api as API } from "@stentor/client/api";
import { test } from "./support/chat.js";
import { Cluster } from "./support/cluster.js";

interface Case {
  /** `Service/Method`. With `bob:`, `ann:` or `admin:` before it, they make it by HTTP. */
  call: string;
  request: JsonObject;
  /** The reason of a refusal, or fields that the answer has; `null` stands for one that it lacks. */
  answer: JsonValue;
  /** The fields appear once another shard or node has received a change. */
  isEventual: boolean;
}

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

function has(value: unknown, wanted: JsonValue): boolean {
  if (wanted === null || typeof wanted !== "object") return (value ?? null) === wanted;
  if (typeof value !== "object" || !value) return false;
  if (Array.isArray(wanted) && wanted.length !== (value as unknown[]).length) return false;
  return Object.entries(wanted).every(([key, part]) => has((value as JsonObject)[key], part));
}

async function byHttp(url: string, token: string | undefined, call: string, request: JsonObject): Promise<JsonValue> {
  const headers = { "content-type": "application/json", authorization: `Bearer ${token}` };
  const answer = await fetch(`${url}/stentor.v1.${call}`, { method: "POST", headers, body: JSON.stringify(request) });
  const body = await answer.json();
  return answer.ok ? body : body.details[0].debug.reason;
}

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

let cluster: Cluster;

test.beforeAll(async () => {
  cluster = await Cluster.up();
});

test.afterAll(() => cluster.down());

for (const transport of ["webtransport", "websocket"]) {
  test(`the table of cases by ${transport}`, async ({ newBrowser }) => {
    const cases: Case[] = JSON.parse(
      readFileSync(process.env.STENTOR_CASES ?? "cases.json", "utf8").replaceAll("$c", `of-${transport}`),
    );
    const tokens: Record<string, string> = { admin: cluster.file.admin_token };
    for (const user of ["ann", "bob"]) tokens[user] = await cluster.token(user, "phone");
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

    const wrong: string[] = [];
    const unavailable = new Set<JsonObject>();
    let bySdkCount = 0;
    for (const { call: whole, request, answer: wanted, isEventual } of cases) {
      const [call = "", who = OF_HTTP.test(call) ? "ann" : undefined] = whole.split(":").reverse();
      const ask = (): Promise<JsonValue> =>
        who ? byHttp(url, tokens[who], call, request) : bySdk(client, call, request);
      const until = Date.now() + 15_000;
      let answer = await ask();
      while (!has(answer, wanted) && Date.now() < until) {
        if (answer === "UNAVAILABLE") unavailable.add(request);
        else if (!isEventual || typeof answer === "string") break;
        answer = await ask();
      }
      if (!has(answer, wanted))
        wrong.push([whole, request, answer, wanted].map((part) => JSON.stringify(part)?.slice(0, 600)).join(" "));
      if (!who) bySdkCount++;
    }
    console.log(`figure: ${cases.length} cases, ${bySdkCount} of them by ${transport}`);
    expect(wrong).toEqual([]);
    // A busy machine may lose a leader for a moment.
    expect(unavailable.size).toBeLessThanOrEqual(3);
    expect(bySdkCount).toBeGreaterThan(400);
  });
}
