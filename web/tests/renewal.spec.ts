// Sessions that outlive their tokens, and that pause with their app.

import { setTimeout as sleep } from "node:timers/promises";
import { expect, type Page } from "@playwright/test";
import * as sdk from "../../clients/web/src/node.js";
import { test } from "./support/users.js";
import { Wire } from "./support/wire.js";

const LIFETIME = "--for=5s";

test("a token is renewed on its connection, also after its source has failed and has returned the old one", async ({
  cluster,
}) => {
  const wire = await Wire.open(cluster);
  const fresh = (lifetime: string): Promise<string> => cluster.run("token", "--user=rae", "--device=d", lifetime);
  const [later, first] = [await fresh("--for=1h"), await fresh("--for=8s")];
  const results = [first, first, new Error("the backend is down"), first];
  const token = async (): Promise<string> => {
    const next = results.shift() ?? later;
    if (next instanceof Error) throw next;
    return next;
  };
  const [client, states] = [new sdk.Client({ url: wire.url, token }), new Set<string>()];
  await client.ready;
  client.on("status", ({ state }) => states.add(state));
  const control = new sdk.Client({
    url: cluster.url(),
    token: await cluster.run("token", "--user=rae", "--device=e", "--for=9s"),
  });
  await expect.poll(() => control.status).toMatchObject({ refusal: { reason: "TOKEN_EXPIRED" } });
  await client.send(await client.direct("bob"), "still here");
  expect([results, wire.connections, states.has("offline")]).toEqual([[], 1, false]);
  await client.close();
});

test("a token that the connection refuses moves the session to a new one, without going offline", async ({
  cluster,
}) => {
  const wire = await Wire.open(cluster);
  const later = await cluster.run("token", "--user=ida", "--device=d", "--admin");
  const first = await cluster.run("token", "--user=ida", "--device=d", "--for=6s");
  const [results, states] = [[first, first], new Set<string>()];
  const client = new sdk.Client({ url: wire.url, token: () => results.shift() ?? later });
  await client.ready;
  const welcomed = new Promise((resolve) =>
    client.on("status", (status) => status.state === "online" && !status.upToDate && resolve(status)),
  );
  client.on("status", ({ state }) => states.add(state));
  await welcomed;
  expect([...states]).toEqual(["online"]);
  await client.close();
});

test("an app that changes quickly between background and foreground ends with one connection, or none", async ({
  cluster,
}) => {
  const [wire, token] = [await Wire.open(cluster, 20), await cluster.token("flo")];
  const client = new sdk.Client({ url: wire.url, token: async () => token });
  let change = (_: string): void => {};
  const addEventListener = (_: string, listener: typeof change) => {
    change = listener;
    return { remove() {} };
  };
  sdk.followAppState(client, { currentState: null, addEventListener });
  for (const last of ["background", "active", "background"]) {
    // The changes meet each step of connecting.
    for (let step = 0; step < 16; step++) {
      change(step % 2 ? "active" : "background");
      await sleep(6 * step);
    }
    change(last);
    const wanted = last === "active" ? [1, { upToDate: true }] : [0, { reason: "PAUSED" }];
    await expect.poll(() => [wire.openConnections, client.status]).toMatchObject(wanted);
  }
  await client.close();
});

test("tabs stay online over several tokens, also after the tab with the connection has closed", async ({
  cluster,
  newBrowser,
}) => {
  const context = await newBrowser();
  await context.exposeFunction("fetchToken", () => cluster.run("token", "--user=tab", "--device=d", LIFETIME));
  const open = async (): Promise<Page> => {
    const page = await context.newPage();
    await page.goto(`${cluster.url()}/chat/`);
    await page.evaluate(`import("/stentor.js").then(async ({ Client }) => {
      const client = new Client({ url: location.origin, token: fetchToken, transport: "websocket" });
      await client.ready;
      window.seen = [];
      client.on("renewed", () => seen.push("renewed"));
      client.on("status", ({ state }) => state === "offline" && seen.push(state));
    })`);
    return page;
  };
  const [first, second] = [await open(), await open()];
  const renewals = (count: number) =>
    expect.poll(() => second.evaluate(`seen.slice(0, ${count})`)).toEqual(Array(count).fill("renewed"));
  await renewals(3);
  await first.close();
  await renewals(6);
});
