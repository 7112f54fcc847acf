// Calls by the SDK alone, with real media: peer to peer, through coturn and through LiveKit, and with faults.

import { type BrowserContextOptions, expect } from "@playwright/test";
import type { CallManagerOptions } from "@stentor/client/calls";
import { Caller } from "./support/caller.js";
import { group } from "./support/chat.js";
import type { Cluster } from "./support/cluster.js";
import { test as base, expectMedia, FIREWALLED, LIVEKIT, received, startServers } from "./support/rtc.js";

interface How extends CallManagerOptions {
  device?: string;
  gateway?: string;
  script?: string;
  context?: BrowserContextOptions;
}

const test = base.extend<{ caller(user: string, how?: How): Promise<Caller> }>({
  caller: async ({ cluster, newBrowser }, use) => {
    await use(async (user, { device, gateway, script, context, ...options } = {}) => {
      const [browser, token] = await Promise.all([newBrowser(context), cluster.token(user, device)]);
      if (script) await browser.addInitScript(script);
      return new Caller(await browser.newPage(), cluster.url(gateway), token, options).load();
    });
  },
});

const SLOW = "it is part of `make calls-test`";
const ONE = { video: 1, audio: 1 };
const OVER = { phase: "ended", remote: [], live: [] };

async function each<Result>(callers: Caller[], act: (caller: Caller) => Promise<Result>): Promise<Result[]> {
  return Promise.all(callers.map(act));
}

async function directCall(a: Caller, b: Caller, user: string, relayOnly = false): Promise<string> {
  const conversation = await a.page.evaluate((user) => client.direct(user), user);
  expect(await a.start(conversation, { video: true, relayOnly })).toEqual(expect.any(BigInt));
  await b.answer();
  await each([a, b], ({ page }) => expectMedia(page, ONE));
  return conversation;
}

/** In a call of `users`, in this order and all with cameras, the first two change what they send. */
async function expectSwitches(callers: Caller[], users: string[]): Promise<void> {
  const [first, second, watcher, ...rest] = callers as [Caller, Caller, Caller];
  const others = users.slice(3).map((user) => `${user} connected camera muted`);
  await each([second, ...rest], ({ page }) => page.evaluate(() => call.setMicrophone(false)));
  await first.page.evaluate(() => Promise.all([call.setCamera(false), call.setScreen(true)]));
  const remote = [`${users[0]} connected screen`, `${users[1]} connected camera muted`, ...others];
  await watcher.sees({ remote, speaker: users[0] });
  expect(await watcher.watch(users[0] as string, "screen")).toBeGreaterThan(300);
  // The mute arrives while the unmute is still under way.
  await second.page.evaluate(() => Promise.all([call.setMicrophone(true), call.setMicrophone(false)]));
  await first.page.evaluate(() => Promise.all([call.setScreen(false), call.setMicrophone(false)]));
  await watcher.sees({ remote: [`${users[0]} connected muted`, ...remote.slice(1)] });
  await first.sees({ live: ["audio"] });
  await first.page.evaluate(() => call.setCamera(true));
  await second.page.evaluate(() => call.setMicrophone(true));
  await watcher.sees({
    remote: [`${users[0]} connected camera muted`, `${users[1]} connected camera`, ...others],
    speaker: users[1],
  });
  await watcher.watch(users[0] as string, "camera");
  await each(callers, ({ page }) => page.evaluate(() => call.setMicrophone(true)));
}

/** The other side has told this one of no address but those of the TURN server. */
async function expectOnlyRelays({ page }: Caller): Promise<void> {
  const sdp = await page.evaluate<string>("recordedConnections.at(-1).remoteDescription.sdp");
  expect(new Set(sdp.match(/ typ \w+/g))).toEqual(new Set([" typ relay"]));
}

async function leaderOf(cluster: Cluster, conversation: string): Promise<string> {
  return JSON.parse(await cluster.run("admin", "explain", conversation, "--json")).leader;
}

test.use({ size: { brokers: 3, gateways: 2 } });

test("four tabs talk peer to peer, a fifth is refused, and a banned one loses its media", { tag: "@soak" }, async ({
  cluster,
  caller,
}) => {
  const users = ["ann", "bob", "cy", "dee", "eve"];
  await group(cluster, "four", "ann", ...users.slice(1));
  const five = await Promise.all(users.map((user, at) => caller(user, { gateway: `gateway-${1 + (at % 2)}` })));
  const [ann, bob, cy, dee, eve] = five as [Caller, Caller, Caller, Caller, Caller];
  await ann.start("four");
  await ann.sees({ phase: "waiting", ringing: true });
  for (const callee of [bob, cy, dee]) await callee.answer();
  await each([ann, bob, cy, dee], ({ page }) => expectMedia(page, { video: 3, audio: 3 }));
  expect((await received(ann.page)).paths).toEqual(
    ["host", "host", "host"].map(() => expect.stringMatching(/host|prflx/)),
  );
  expect(await eve.start("four")).toBe("CALL_FULL");
  await eve.sees({ ...OVER, endReason: "failed" });
  await expectSwitches([ann, bob, cy, dee], users.slice(0, 4));

  // The others must cut the media also if the banned page keeps its side open.
  await dee.page.evaluate("RTCPeerConnection.prototype.close = () => {}");
  await cluster.run("conversation", "ban", "four", "dee", "--user=ann");
  await dee.sees({ ...OVER, endReason: "removed" });
  for (const { page } of [ann, bob, cy]) await expect.poll(async () => (await received(page)).open).toBe(2);
  expect(await dee.start("four")).toMatch(/^(BANNED|NOT_A_PARTICIPANT)$/);
  await expectMedia(cy.page, { video: 2, audio: 2 });
  const files = await ann.page.evaluate(() => performance.getEntriesByType("resource").map(({ name }) => name));
  expect(files.filter((name) => /stentor-/.test(name))).toEqual([`${ann.url}/stentor-calls.js`]);

  expect(await bob.page.evaluate(() => call.end().catch((error) => error.reason))).toBe("PERMISSION_DENIED");
  await ann.page.evaluate(() => call.remove("cy"));
  await cy.sees({ ...OVER, endReason: "removed" });
  await ann.page.evaluate(() => call.end());
  await ann.sees({ ...OVER, endReason: "left" });
  await bob.sees({ ...OVER, endReason: "ended" });
});

test("a call survives lost signals, another device's late decline, a new network and a reload", async ({ caller }) => {
  const [fay, gus, phone] = await Promise.all([caller("fay"), caller("gus"), caller("gus", { device: "phone" })]);
  for (const { page } of [fay, gus]) {
    await page.evaluate(() => {
      let [count, signal] = [0, client.signal.bind(client)];
      client.signal = (...all) => void (count++ % 3 && signal(...all));
    });
  }
  const conversation = await fay.page.evaluate(() => client.direct("gus"));
  const id = (await fay.start(conversation)) as bigint;
  await phone.sees({ incoming: ["fay"] });
  await phone.load();
  await phone.sees({ incoming: ["fay"] });
  await gus.answer();
  await phone.sees({ incoming: [] });
  await phone.page.evaluate(([conversation, id]) => calls.decline(conversation, id), [conversation, id] as const);
  expect(await phone.start(conversation)).toBe("CALL_ANSWERED");
  await each([fay, gus], ({ page }) => expectMedia(page, ONE));

  // Each side can ask for an ICE restart, which changes both user name fragments.
  const fragment = `/ice-ufrag:(\\S+)/.exec(recordedConnections[0].currentRemoteDescription.sdp)[1]`;
  const before = await gus.page.evaluate(fragment);
  await expect.poll(() => gus.page.evaluate(`dispatchEvent(new Event("online")), ${fragment}`)).not.toBe(before);
  await each([fay, gus], ({ page }) => expectMedia(page, ONE));

  const chosen = await gus.page.evaluate(async () => {
    await new Promise<void>((listed) => calls.devices.subscribe(listed));
    await call.setMicrophone(false);
    const ids = Object.entries(calls.devices.getSnapshot()).map(([kind, all]) => [kind, all.at(-1)?.id] as const);
    for (const [kind, id = ""] of ids) await call.setDevice(kind as "camera", id);
    return Object.fromEntries(ids);
  });
  const inUse = (): Promise<unknown> =>
    gus.page.evaluate(() => [call.getSnapshot().devices, call.getSnapshot().local.audio?.getTracks()[0]?.enabled]);
  expect(await inUse()).toEqual([chosen, false]);
  // Chromium's second fake camera has depth pictures, which WebRTC does not send.
  await gus.page.evaluate(() => call.setDevice("camera", calls.devices.getSnapshot().camera[0]?.id ?? ""));
  await fay.sees({ remote: ["gus connected camera muted"] });
  await fay.watch("gus", "camera");

  await gus.load();
  expect(await gus.page.evaluate(async () => (await calls.resume())?.getSnapshot().state?.call)).toBe(id);
  await expectMedia(gus.page, ONE);
  await fay.sees({ remote: ["gus connected camera muted"] });
  expect(await gus.page.evaluate(() => call.getSnapshot().local.muted)).toBe(true);

  const second = await new Caller(await gus.page.context().newPage(), gus.url, gus.token).load();
  expect(await second.page.evaluate(() => calls.resume())).toBeUndefined();
  expect(await second.start(conversation)).toBe(id);
  await gus.sees({ ...OVER, endReason: "replaced" });
  await each([fay, second], ({ page }) => expectMedia(page, ONE));
  await second.page.evaluate(() => call.leave());
  await fay.sees({ ...OVER, endReason: "ended" });
});

test("simultaneous starts give one call, others find it busy, and a revoked token ends it", async ({
  cluster,
  caller,
}) => {
  const [hal, ida, jo] = await Promise.all([caller("hal"), caller("ida", { gateway: "gateway-2" }), caller("jo")]);
  const conversation = await hal.page.evaluate(() => client.direct("ida"));
  const ids = await each([hal, ida], (caller) => caller.start(conversation));
  expect(ids).toEqual([expect.any(BigInt), ids[0]]);
  await each([hal, ida], ({ page }) => expectMedia(page, ONE));

  const second = await jo.page.evaluate(() => client.direct("ida"));
  await jo.start(second, {});
  await jo.sees({ ...OVER, endReason: "busy" });
  expect(await ida.page.evaluate(() => rung)).not.toContain(second);

  await cluster.run("admin", "revoke", "--user=hal");
  await each([hal, ida], (caller) => caller.sees({ ...OVER, endReason: "removed" }));
  await jo.start(second, {});
  await ida.sees({ incoming: ["jo"] });
  await ida.page.evaluate(() => calls.incoming.getSnapshot().map((it) => calls.decline(it.conversation, it.call)));
  await jo.sees({ ...OVER, endReason: "declined" });
  await jo.start(second, { ringMs: 2_000 });
  await jo.sees({ ...OVER, endReason: "missed" });
  await ida.sees({ incoming: [] });
});

test("a failed media path says that TURN is missing", async ({ caller }) => {
  const how = { script: FIREWALLED, connectTimeoutMs: 1_500 };
  const [kim, lee] = await Promise.all([caller("kim", how), caller("lee", how)]);
  const conversation = await kim.page.evaluate(() => client.direct("lee"));
  expect(await kim.start(conversation, { relayOnly: true })).toBe("NO_TURN_SERVER");
  await kim.start(conversation, {});
  await lee.answer({});
  await kim.sees({ phase: "connecting", remote: ["lee failed"], problems: ["TURN_MISSING"] });
  await lee.sees({ phase: "connecting", remote: ["kim failed"], problems: ["TURN_MISSING"] });
});

for (const [transport, script] of Object.entries({ WebTransport: "", WebSocket: "delete window.WebTransport" })) {
  test(`a closed tab leaves long before its lease ends, over ${transport}`, async ({ caller }) => {
    test.skip(!LIVEKIT, SLOW);
    const [a, b] = await Promise.all([caller(`stays-${transport}`), caller(`goes-${transport}`, { script })]);
    await directCall(a, b, `goes-${transport}`);
    await b.page.close();
    await a.sees({ ...OVER, endReason: "timeout" });
  });
}

test("media continues and hanging up works after the gateway and the leader are killed", async ({
  cluster,
  caller,
}) => {
  const [max, nia] = await Promise.all([caller("max"), caller("nia")]);
  const conversation = await directCall(max, nia, "nia");
  const gateway = (): Promise<string> => max.page.evaluate(() => Object(client.status).gateway);
  const killed = [await gateway(), await leaderOf(cluster, conversation)];
  expect(killed).toEqual([expect.stringMatching(/^gateway-/), expect.stringMatching(/^broker-/)]);
  for (const node of killed) await cluster.run("cluster", "kill", node);
  await each([max, nia], ({ page }) => expectMedia(page, ONE));
  await max.page.evaluate(() => call.setMicrophone(false));
  await nia.sees({ phase: "connected", remote: ["max connected camera muted"] });
  expect(await gateway()).not.toBe(killed[0]);
  await expectMedia(max.page, ONE);
  await max.page.evaluate(() => call.leave());
  await nia.sees({ ...OVER, endReason: "ended" });
  for (const node of killed) await cluster.run("cluster", "start", node);
});

test.describe("with coturn", () => {
  test.use({ servers: "turn" });

  test("two tabs talk through TURN alone, and show each other no other address", async ({ caller }) => {
    const both = await Promise.all([caller("ann"), caller("bob")]);
    await directCall(...both, "bob", true);
    for (const caller of both) {
      expect((await received(caller.page)).paths).toEqual(["relay"]);
      await expectOnlyRelays(caller);
    }
  });

  test("a device can hide its address in an ordinary call, also after a reload", async ({ caller }) => {
    const [eve, fay] = await Promise.all([caller("eve"), caller("fay")]);
    const conversation = await eve.page.evaluate(() => client.direct("fay"));
    await eve.start(conversation, {});
    const entries = [
      () => fay.answer({ relayOnly: true }),
      () => fay.load().then(() => fay.page.evaluate(() => calls.resume().then(Boolean))),
      () => fay.load().then(() => fay.start(conversation, { relayOnly: true })),
    ];
    for (const enter of entries) {
      await enter();
      await expectMedia(fay.page, { video: 0, audio: 1 });
      await expectOnlyRelays(eve);
    }
  });

  test("a call finds a new path after the TURN server has restarted", async ({ caller, network }) => {
    test.skip(!LIVEKIT, SLOW);
    const both = await Promise.all(["cy", "dee"].map((user) => caller(user, { connectTimeoutMs: 5_000 })));
    await directCall(...(both as [Caller, Caller]), "dee", true);
    await network.kill("coturn");
    await each(both, (caller) => caller.sees({ phase: "reconnecting", problems: ["NO_MEDIA_PATH"] }));
    await startServers(network, "turn");
    await each(both, (caller) => caller.sees({ phase: "connected", problems: [] }));
    await each(both, ({ page }) => expectMedia(page, ONE));
  });
});

test.describe("with LiveKit", () => {
  test.skip(!LIVEKIT, SLOW);
  test.use({ servers: "livekit" });

  test("five tabs talk, and a banned one loses its media and its room", async ({ cluster, caller }) => {
    const users = ["ann", "bob", "cy", "dee", "eve"];
    await group(cluster, "five", "ann", ...users.slice(1));
    const five = await Promise.all(users.map((user) => caller(user)));
    const [ann, eve, four] = [five[0] as Caller, five[4] as Caller, five.slice(0, 4)];
    const addresses: string[] = [];
    eve.page.on("websocket", (socket) => socket.url().includes("access_token") && addresses.push(socket.url()));
    await ann.start("five");
    for (const callee of five.slice(1)) await callee.answer();
    await each(five, ({ page }) => expectMedia(page, { video: 4, audio: 4 }));
    await expectSwitches(five, users);

    const token = new URL(addresses[0] as string).searchParams.get("access_token");
    const check = `${new URL(addresses[0] as string).origin.replace("ws", "http")}/rtc/validate?access_token=${token}`;
    const status = (): Promise<number> => eve.page.evaluate(async (url) => (await fetch(url)).status, check);
    expect(await status()).toBe(200);
    await cluster.run("conversation", "ban", "five", "eve", "--user=ann");
    await eve.sees({ ...OVER, endReason: "removed" });
    expect(await eve.start("five")).toMatch(/^(BANNED|NOT_A_PARTICIPANT)$/);
    await expect.poll(status).toBe(404);
    await ann.sees({ remote: users.slice(1, 4).map((user) => `${user} connected camera`), problems: [] });
    await each(four, ({ page }) => expectMedia(page, { video: 3, audio: 3 }));
    expect((await received(eve.page)).open).toBe(0);
    await ann.page.evaluate(() => call.end());
    await each(four, (caller) => caller.sees(OVER));
  });

  test("a call goes on after LiveKit has restarted, and a muted user stays muted", async ({
    cluster,
    caller,
    network,
  }) => {
    await group(cluster, "two", "fay", "gus");
    const how = { connectTimeoutMs: 8_000, camera: { width: 640, height: 360 } };
    const [fay, gus] = await Promise.all([caller("fay", how), caller("gus", how)]);
    await fay.start("two");
    await gus.answer({ video: true, muted: true });
    await expectMedia(gus.page, ONE);
    await network.kill("livekit");
    await fay.sees({ phase: "reconnecting", problems: ["MEDIA_UNAVAILABLE"] });
    await startServers(network, "livekit");
    await fay.sees({ phase: "connected", remote: ["gus connected camera muted"], problems: [] });
    await expectMedia(gus.page, ONE);
    await expectMedia(fay.page, { video: 1, audio: 0 });
    expect(Math.max(0, ...Object.values((await received(fay.page)).audio))).toBeLessThan(0.001);
  });
});
