// The Kotlin SDK from its jar, in an empty Maven project. The scenarios are in clients/kotlin/consumer.

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { promisify } from "node:util";
import type { JsonObject, JsonValue } from "@bufbuild/protobuf";
import { expect } from "@playwright/test";
import { byHttp, runCases } from "./support/cases.js";
import { Cluster } from "./support/cluster.js";
import { documented, ROOT } from "./support/docs.js";
import { openPage, setPolicy, test, textsIn } from "./support/encrypted.js";
import { editions } from "./support/released.js";

let cluster: Cluster;
let classPath: string;
const running: ChildProcess[] = [];

test.beforeAll(async () => {
  test.setTimeout(900_000);
  classPath = (await promisify(execFile)(join(ROOT, "tests/phones.sh"), ["kotlin"])).stdout.trim();
  cluster = await Cluster.up();
  mkdirSync(join(cluster.dir, "kotlin"));
});

test.afterEach(() => {
  for (const child of running.splice(0)) child.kill("SIGKILL");
});

test.afterAll(() => cluster?.down());

interface Program {
  write(line: string): void;
  /** The next line that it prints. */
  line(): Promise<string>;
  /** Ends its input, and expects it to exit by itself without an error. */
  finished(): Promise<void>;
}

/** `readline` also splits at U+2028, which a JSON string may contain. */
async function* linesOf(stream: Readable): AsyncGenerator<string> {
  let rest = "";
  for await (const text of stream.setEncoding("utf8")) {
    const lines = (rest + text).split("\n");
    rest = lines.pop() ?? "";
    yield* lines;
  }
}

/** Starts a JVM with a token for each `user_device`. */
async function java(main: string[], devices: string[], more: Record<string, string> = {}): Promise<Program> {
  const env: NodeJS.ProcessEnv = { ...process.env, GATEWAY: new URL(cluster.url()).host, CA: cluster.file.ca, ...more };
  for (const name of devices) env[name] = await cluster.token(...(name.split("_") as [string, string]));
  const flags = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dfile.encoding=UTF-8", "-Dstdout.encoding=UTF-8"];
  const cwd = join(cluster.dir, "kotlin");
  const child = spawn("java", [...flags, `-Djna.tmpdir=${cwd}`, "-cp", classPath, ...main], { cwd, env });
  running.push(child);
  // A program that has ended is reported by `line` and `finished`.
  child.stdin.on("error", () => {});
  let errors = "";
  child.stderr.on("data", (text) => {
    errors += text;
  });
  const closed = once(child, "close");
  const lines = linesOf(child.stdout);
  return {
    write: (line) => child.stdin.write(`${line}\n`),
    async line() {
      const { done, value } = await lines.next();
      if (done) throw new Error(`the program has ended with ${await closed}: ${errors}`);
      return value;
    },
    async finished() {
      child.stdin.end();
      expect((await closed)[0], errors).toBe(0);
    },
  };
}

function scenario(name: string, devices: string[]): Promise<Program> {
  return java(["checks.MainKt", name], devices);
}

test("the documented example runs as printed", async () => {
  const [source, text] = [documented("Kotlin", "kotlin", "sdks/phones"), documented("Kotlin", "text", "sdks/phones")];
  for (const { suffix, files } of editions({ "Example.kt": source, "example.txt": text })) {
    // The table of cases needs ann for itself.
    const example = await java([`Example${suffix}Kt`], [], { TOKEN: await cluster.token("anna", "phone") });
    expect(`${await example.line()}\n`).toBe(files["example.txt"].replace("ann", "anna"));
    await example.finished();
  }
});

test("the table of cases through Kotlin", async () => {
  const device = await scenario("calls", ["ann_kotlin"]);
  const ask = async (call: string, request: JsonObject): Promise<JsonValue> => {
    // The client numbers its sends itself.
    device.write(`${call} ${JSON.stringify({ ...request, sendNo: undefined })}`);
    return JSON.parse(await device.line());
  };
  // One case expects a delivered cursor that stands still, and this client moves it by itself.
  const count = await runCases(cluster, "kotlin", /^Admin\//, ask, ({ call, answer, isEventual }) => {
    return call === "Conversations/ListParticipants" && !isEventual && JSON.stringify(answer).includes("delivered");
  });
  expect(count).toBeGreaterThan(400);
  await device.finished();
});

test("two users do the daily work", async () => {
  // A device can register only with a provider that the app has. Its address stays on this machine.
  const key = join(cluster.dir, "AuthKey_KEY1234567.p8");
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  writeFileSync(key, privateKey.export({ type: "pkcs8", format: "pem" }));
  const url = cluster.url().replace("http:", "https:");
  await cluster.run(
    "admin",
    "push",
    "set-apns",
    key,
    "--team-id=TEAM123456",
    "--topic=org.example.chat",
    `--url=${url}`,
  );
  const [probe, token] = [await cluster.token("probe"), { provider: "PUSH_PROVIDER_APNS", token: "0b".repeat(32) }];
  await expect.poll(() => byHttp(cluster, probe, "Push/Register", { token })).not.toBe("PUSH_NOT_CONFIGURED");
  await (await scenario("daily", ["clara_phone", "dora_phone", "dora_tablet"])).finished();
});

test("bad input, throwing callbacks and calls after close give typed errors", async () => {
  await (await scenario("misuse", ["erin_phone", "fred_phone"])).finished();
});

// These come last, because they set the app's policy.
test("Kotlin and a browser exchange encrypted messages and files", async ({ newBrowser }) => {
  await setPolicy(cluster, "allow");
  const token = await cluster.token("webb");
  const page = await openPage(await newBrowser(), cluster.url(), token);
  const phone = await scenario("encrypted", ["kim_phone", "kim_tablet", "kim_spare", "nia_phone"]);
  const conversation = "direct/kim/webb";
  await expect.poll(() => textsIn(page, conversation).catch(String)).toEqual(["🔒 from Kotlin"]);
  const received = await page.evaluate(async (conversation) => {
    const [event] = (await client.history({ conversation, messagesOnly: true })).events;
    const file = await stentor.downloadFile(client, conversation, event?.files[0]?.id ?? "");
    const { id } = await stentor.uploadFile(client, conversation, new File(["a secret reply"], "reply.txt"));
    const entities = [{ kind: stentor.EntityKind.ITALIC, start: 14, length: 7 }];
    await client.send(conversation, { text: "🔑 from the browser", entities, files: [id] });
    const { number } = await stentor.keysOf(client).getSafetyNumber({ user: "kim" });
    return { file: await file.text(), bold: event?.entities.map(({ start, length }) => [start, length]), number };
  }, conversation);
  expect(received).toEqual({ file: "a secret file", bold: [[10, 6]], number: await phone.line() });
  await phone.finished();

  const stored = await byHttp(cluster, token, "Messages/History", { conversation, messagesOnly: true });
  expect(stored).toMatchObject({ events: [{ contentType: "message/mls" }, { contentType: "message/mls" }] });
});

test("an app starts on demand, pauses, decrypts a push in an extension, and queues changes", async () => {
  await setPolicy(cluster, "allow");
  await (await scenario("app", ["uma_phone", "vic_desk"])).finished();
});
