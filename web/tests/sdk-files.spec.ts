// Uploads by the SDK in Node: failures, cancellation, and sends that wait in the store.

import { randomBytes } from "node:crypto";
import { expect } from "@playwright/test";
import { nodeHttp } from "../../clients/web/src/files/node.js";
import { Client, downloadFile, type Http, MemoryStore, Users, uploadFile } from "../../clients/web/src/node.js";
import { group } from "./support/chat.js";
import { test } from "./support/users.js";

const http = nodeHttp(undefined);
const bytes = randomBytes(3 << 20);

/** Refuses large bodies as nginx does by default. */
const behindProxy =
  (inner: Http): Http =>
  async (request) =>
    (request.body?.size ?? 0) > 1 << 20 ? { status: 413, header: () => undefined, body: new Blob() } : inner(request);

async function expectStored(client: Client, conversation: string, id: string): Promise<void> {
  expect(bytes.equals(Buffer.from(await (await downloadFile(client, conversation, id)).arrayBuffer()))).toBe(true);
}

test.use({ size: { gateways: 2 } });

test("an upload survives a revoked token and the death of the only gateway that it was given", async ({ cluster }) => {
  await group(cluster, "archive", "porter");
  const [old, fresh] = [
    await cluster.run("token", "--user=porter", "--device=d", "--for=1h"),
    await cluster.token("porter", "d"),
  ];
  const [tokens, offsets] = [[] as string[], [] as string[]];
  const failing: Http = async (request) => {
    const offset = request.headers["upload-offset"];
    if (offset === String(1 << 20) && !offsets.includes(offset)) {
      await client.call(Users.method.signOut, { token: old });
      await expect.poll(async () => (await http({ ...request, method: "HEAD", body: undefined })).status).toBe(401);
    }
    if (offset === String(2 << 20) && !offsets.includes(offset)) await cluster.run("cluster", "kill", "gateway-2");
    if (offset) offsets.push(offset);
    return http(request);
  };
  const client: Client = new Client({
    url: cluster.url("gateway-2"),
    token: () => tokens.pop() ?? fresh,
    http: behindProxy(failing),
  });
  try {
    await client.ready;
    tokens.push(old);
    const file = await uploadFile(client, "archive", new Blob([bytes]), { name: "noise", retryMs: 20_000 });
    expect(offsets.map((offset) => Number(offset) >> 20)).toEqual([0, 1, 1, 2, 2]);
    await expectStored(client, "archive", file.id);
  } finally {
    await client.close();
    await cluster.run("cluster", "start", "gateway-2");
  }
});

test("an upload is resumed, cancelled or refused", async ({ cluster, connect }) => {
  await group(cluster, "depot", "courier");
  const cut: Http = (request) =>
    Number(request.headers["upload-offset"]) ? Promise.reject(new Error("cut")) : http(request);
  const first = new Client({ url: cluster.url(), token: await cluster.token("courier"), http: behindProxy(cut) });
  const [client, content, ids, progress] = [
    await connect("courier"),
    new Blob([bytes]),
    [] as string[],
    [] as number[],
  ];
  const onCreated = (id: string): unknown => ids.push(id);
  await expect(uploadFile(first, "depot", content, { retryMs: 0, onCreated })).rejects.toMatchObject({
    reason: "UNAVAILABLE",
    retryable: true,
  });
  await first.close();
  const file = await uploadFile(client, "depot", content, {
    resume: ids[0],
    onProgress: (sent) => progress.push(sent),
  });
  expect([progress[0], progress.at(-1)]).toEqual([1 << 20, bytes.length]);
  await expectStored(client, "depot", file.id);

  const stop = new AbortController();
  const cancelled = uploadFile(client, "depot", content, {
    signal: stop.signal,
    onCreated,
    onProgress: () => stop.abort(),
  });
  await expect(cancelled).rejects.toMatchObject({ reason: "CANCELLED" });
  await expect
    .poll(() => client.send("depot", { files: ids.slice(1) }).catch(({ reason }) => reason))
    .toBe("UNKNOWN_FILE");
  await expect(uploadFile(await connect("stranger"), "depot", content)).rejects.toMatchObject({
    reason: "NOT_A_PARTICIPANT",
    retryable: false,
  });
});

test("a send keeps its files in the store", async ({ cluster, connect }) => {
  await group(cluster, "outpost", "scout");
  const [reader, store, token] = [await connect("scout"), new MemoryStore(), await cluster.token("scout")];
  const { id } = await uploadFile(reader, "outpost", new Blob(["map"]));
  const arrived = new Promise((resolve) => reader.on("message", ({ files }) => resolve(files.map(({ id }) => id))));
  const webSocket = (): never => {
    throw new Error("offline");
  };
  const offline = new Client({ url: cluster.url(), token, store, webSocket });
  offline.send("outpost", { files: [id] }).catch(() => {});
  await expect.poll(async () => [...(await store.load()).keys()].some((key) => key.startsWith("send/"))).toBe(true);
  await offline.close();
  const next = new Client({ url: cluster.url(), token, store });
  expect(await arrived).toEqual([id]);
  await next.close();
});
