// Calls in encrypted conversations, with real media: peer to peer and through LiveKit.

import { expect } from "@playwright/test";
import { Caller } from "./support/caller.js";
import { setPolicy } from "./support/encrypted.js";
import { test as base, expectMedia, LIVEKIT } from "./support/rtc.js";

interface Recorded extends Caller {
  /** The WebSocket frames that it has sent. */
  sent: Buffer[];
}

const test = base.extend<{ caller(user: string, encryption?: boolean): Promise<Recorded> }>({
  caller: async ({ cluster, network, newBrowser }, use) => {
    await setPolicy(cluster, "allow", await network.forward(cluster.url()));
    await use(async (user, encryption = true) => {
      const [page, sent] = [await (await newBrowser()).newPage(), [] as Buffer[]];
      page.on("websocket", (socket) => socket.on("framesent", ({ payload }) => sent.push(Buffer.from(payload))));
      const [token, options] = [await cluster.token(user), { transport: "websocket", encryption } as const];
      const caller = await new Caller(page, cluster.url(), token, {}, options).load();
      if (encryption)
        await page.evaluate(`import("/stentor-encryption.js").then((it) => it.keysOf(client).getStatus())`);
      return Object.assign(caller, { sent });
    });
  },
});

function create({ page }: Caller, conversation: string, participants: string[], encrypted: boolean): Promise<unknown> {
  const group = `import("/stentor.js").then((it) => it.ConversationKind.GROUP)`;
  const request = JSON.stringify({ conversation, participants, encrypted });
  return page.evaluate(`${group}.then((kind) => client.create({ kind, ...${request} })).then(() => {})`);
}

test("two browsers hold a call whose set-up the gateway cannot read", async ({ caller }) => {
  const both = [await caller("ann"), await caller("bob")] as const;
  const [ann, bob] = both;
  // The fingerprints tie the media's own encryption to these devices, and the candidates name their addresses.
  const readable = (): string[] =>
    ["a=fingerprint", "candidate:"].filter((word) => both.some(({ sent }) => Buffer.concat(sent).includes(word)));
  for (const [conversation, words] of [
    ["secret", []],
    ["open", ["a=fingerprint", "candidate:"]],
  ] as const) {
    await create(ann, conversation, ["bob", "old"], conversation === "secret");
    expect(await ann.start(conversation, { video: true, peerToPeer: true })).toEqual(expect.any(BigInt));
    await bob.answer();
    await Promise.all(both.map(({ page }) => expectMedia(page, { video: 1, audio: 1 })));
    expect(readable()).toEqual(words);
    if (conversation === "secret") await ann.page.evaluate(() => call.end());
    // A call that was set up in plain text does not outlast the switch.
    else await ann.page.evaluate(() => client.enableEncryption({ conversation: "open" }).then(() => {}));
    await Promise.all(both.map((caller) => caller.sees({ phase: "ended" })));
  }
  expect(await (await caller("old", false)).start("secret")).toBe("ENCRYPTION_REQUIRED");
});

test.describe("with LiveKit", () => {
  test.skip(!LIVEKIT, "it is part of `make calls-test`");
  test.use({ servers: "livekit" });

  test("two chats hold a call", async ({ cluster, caller, visit }) => {
    await create(await caller("host"), "meeting", ["max", "nia"], true);
    const both = [await visit("max", { more: "open=meeting" }), await visit("nia", { more: "open=meeting" })] as const;
    for (const { box } of both) await expect(box).toBeVisible();
    await both[0].button("Video call").click();
    await both[1].button("Voice only").click();
    await expectMedia(both[1].page, { video: 1, audio: 1 });
    expect(both[1].page.workers().map((worker) => worker.url())).toContain(`${cluster.url()}/chat/frame-worker.js`);
  });

  test("a call is encrypted if the switch falls just before its start", async ({ cluster, caller }) => {
    const [gus, hal] = [await caller("gus"), await caller("hal")];
    await create(gus, "late", ["hal", "ivy"], false);
    await gus.page.exposeFunction("encrypt", () => cluster.run("conversation", "encrypt", "late", "--user=gus"));
    await gus.page.evaluate(`{
      const original = client.call.bind(client);
      client.call = async (method, ...rest) => (method.name === "Start" && (await encrypt()), original(method, ...rest));
    }`);
    expect(await gus.start("late")).toEqual(expect.any(BigInt));
    await hal.answer();
    expect(await hal.page.evaluate(async () => (await client.show({ conversation: "late" })).encrypted)).toBe(true);
    await Promise.all([gus, hal].map(({ page }) => expectMedia(page, { video: 1, audio: 1 })));
  });

  test("frames are encrypted, and their key follows the group", async ({ cluster, caller }) => {
    const [cy, dee, eve] = [await caller("cy"), await caller("dee"), await caller("eve")];
    await create(cy, "room", ["dee", "spy"], true);
    expect(await cy.start("room")).toEqual(expect.any(BigInt));
    await dee.answer();
    await Promise.all([cy, dee].map(({ page }) => expectMedia(page, { video: 1, audio: 1 })));

    // A new member begins an epoch, and hears nothing unless the others change their key.
    await cluster.run("conversation", "add", "room", "eve", "--user=cy");
    expect(await eve.start("room")).toEqual(expect.any(BigInt));
    await Promise.all([cy, dee, eve].map(({ page }) => expectMedia(page, { video: 2, audio: 2 })));

    // A device that takes the conversation for a plain one gets the packets, as LiveKit does, and its decoder fails on them.
    const spy = await caller("spy", false);
    await spy.page.evaluate(() => Object.assign(client, { show: async () => ({ encrypted: false }) }) && undefined);
    expect(await spy.start("room")).toEqual(expect.any(BigInt));
    const undecodable = (): Promise<number> =>
      spy.page.evaluate(async () => {
        const stats = (await call.stats()).flatMap((report) => [
          ...(report as unknown as Map<string, Record<string, unknown>>).values(),
        ]);
        const videos = stats.filter(({ type, kind }) => type === "inbound-rtp" && kind === "video");
        return videos.filter((it) => Number(it.framesReceived) > 20 + 3 * Number(it.framesDecoded ?? 0)).length;
      });
    await expect.poll(undecodable).toBe(3);
    await Promise.all([cy, dee, eve].map(({ page }) => expectMedia(page, { video: 2, audio: 2 })));
    // Its plain tracks are not played.
    expect(
      await cy.page.evaluate(() =>
        call
          .getSnapshot()
          .remote.filter((it) => it.audio || it.camera)
          .map((it) => it.user),
      ),
    ).toEqual(["dee", "eve"]);
  });
});
