// Calls in the web chat, in Chromium with fake devices. rtc.spec.ts has the media paths and the faults.

import { expect, type Locator, type Page } from "@playwright/test";
import { Calls } from "../../clients/web/src/gen/stentor/v1/api_pb.js";
import { figure, group, Tab } from "./support/chat.js";
import { withDemo } from "./support/demo.js";
import { expectAccessible, PHONE, screenshot } from "./support/pages.js";
import { expectMedia, FIREWALLED, LIVEKIT, received, test } from "./support/rtc.js";

interface Seen {
  /** The times of the last click, the last ring and the first remote picture. */
  clickMs: number;
  ringMs: number;
  pictureMs: number;
  rings: number;
  /** Looping sounds that play now. */
  tones: number;
  /** Cameras, microphones and screens that are being captured. */
  capturing: number;
}

/** Runs in the page before its own scripts. */
function observe(): void {
  if (!navigator.mediaDevices) return;
  const seen = { clickMs: 0, ringMs: 0, pictureMs: 0, rings: 0 };
  const [known, tracks, loops] = [new WeakSet(), [] as MediaStreamTrack[], [] as BaseAudioContext[]];
  addEventListener("click", () => (seen.clickMs = Date.now()), true);
  new MutationObserver(() => {
    for (const element of document.querySelectorAll(".incoming, .call-tile:not(.own) video")) {
      if (known.has(element)) continue;
      known.add(element);
      if (element instanceof HTMLVideoElement) element.requestVideoFrameCallback(() => (seen.pictureMs ||= Date.now()));
      else Object.assign(seen, { ringMs: Date.now(), rings: seen.rings + 1 });
    }
  }).observe(document, { childList: true, subtree: true });
  for (const name of ["getUserMedia", "getDisplayMedia"] as const) {
    const capture = navigator.mediaDevices[name].bind(navigator.mediaDevices);
    navigator.mediaDevices[name] = async (wanted) => {
      const stream = await capture(wanted);
      tracks.push(...stream.getTracks());
      return stream;
    };
  }
  const { start } = AudioBufferSourceNode.prototype;
  AudioBufferSourceNode.prototype.start = function () {
    if (this.loop && this.buffer?.getChannelData(0).some((sample) => sample > 0.05)) loops.push(this.context);
    start.call(this);
  };
  const now = (): Seen => ({
    ...seen,
    tones: loops.filter(({ state }) => state === "running").length,
    capturing: tracks.filter(({ readyState }) => readyState === "live").length,
  });
  Object.assign(globalThis, { seen: now });
}

const script = `(${observe})()`;
const seen = ({ page }: Tab): Promise<Seen> => page.evaluate("seen()");
const expectSeen = (tab: Tab, wanted: Partial<Seen>): Promise<void> =>
  expect.poll(() => seen(tab)).toMatchObject(wanted);
const incoming = ({ page }: Tab): Locator => page.getByRole("alertdialog");
const stage = ({ page }: Tab): Locator => page.locator(".call-stage");
const tile = ({ page }: Tab, name: string | RegExp): Locator => page.getByRole("figure", { name });
const records = (tab: Tab): Locator => tab.list.locator(".call-row");

/** Waits until the element has shown a new frame. */
async function expectPlaying(within: Locator): Promise<void> {
  const frames = (): Promise<number> =>
    within.locator("video").evaluate((video: HTMLVideoElement) => video.getVideoPlaybackQuality().totalVideoFrames);
  await expect.poll(frames, { intervals: [100] }).toBeGreaterThan((await frames()) + 1);
}

async function expectFits(page: Page, within: Locator): Promise<void> {
  for (const button of await within.getByRole("button").all()) await expect(button).toBeInViewport({ ratio: 0.99 });
  expect(await page.evaluate(() => document.documentElement.scrollWidth - innerWidth)).toBe(0);
}

async function callInDemo(ann: Tab, bob: Tab): Promise<void> {
  for (const tab of [ann, bob]) await expect(tab.texts.first()).toBeVisible();
  const [caller = "", callee = ""] = await Promise.all(
    [ann, bob].map((tab) => tab.page.locator(".me strong").innerText()),
  );
  await ann.room(callee).click();
  await bob.box.click();
  await ann.button("Video call").click();
  await expect(incoming(bob)).toContainText(`${caller} Incoming video call`);
  figure("from the click to the ring", (await seen(bob)).ringMs - (await seen(ann)).clickMs, 500);
  await expect(stage(ann).getByRole("timer")).toHaveText("Ringing…");
  for (const tab of [ann, bob]) await expectSeen(tab, { tones: 1 });

  await bob.button("Answer").click();
  for (const tab of [ann, bob]) await expect.poll(async () => (await seen(tab)).pictureMs).toBeGreaterThan(0);
  const [first, second] = [await seen(ann), await seen(bob)];
  figure("from the answer to both first pictures", Math.max(first.pictureMs, second.pictureMs) - second.clickMs, 2_000);
  await Promise.all([ann, bob].map((tab) => expectMedia(tab.page, { video: 1, audio: 1 })));
  for (const tab of [ann, bob]) await expectSeen(tab, { tones: 0 });

  await ann.button("Share screen").click();
  await expectPlaying(tile(bob, /’s screen/));
  await expectMedia(bob.page, { video: 2, audio: 1 });
  await ann.button("Show chat").click();
  await ann.say("Can you see my screen?");
  await bob.button("Show chat, 1 unread").click();
  await bob.say("Yes, it is very green.");
  await expect(ann.message("very green")).toBeInViewport();
  await expect(
    tile(bob, caller)
      .first()
      .getByRole("img", { name: /connection/ }),
  ).toBeVisible();
  await screenshot(bob.page, "call-wide");
  await ann.button("Stop sharing").click();
  await expect(tile(bob, /’s screen/)).toBeHidden();

  await bob.button("Hang up").click();
  await expect(ann.page.getByRole("alert")).toContainText("Call ended");
  for (const tab of [ann, bob]) {
    await expect(records(tab)).toHaveText([/Video call.* · \d:\d\d/]);
    await expectSeen(tab, { capturing: 0, tones: 0 });
    expect((await received(tab.page)).open).toBe(0);
  }
}

test("the demo's two users call each other and share a screen", async ({ network, newBrowser }) => {
  await withDemo(network.enter, async (first, second) => {
    const browser = await newBrowser();
    await browser.addInitScript(script);
    await callInDemo(await Tab.open(browser, first), await Tab.open(browser, second));
  });
});

test("a call by keyboard leaves typing alone, and rings once for all tabs", async ({ visit }) => {
  const [ann, bob] = [
    await visit("ann", { more: "with=bob", script }),
    await visit("bob", { more: "with=ann", script }),
  ];
  const other = await Tab.open(bob.page.context(), bob.page.url());
  await other.box.click();
  await bob.box.pressSequentially("half a");
  await ann.button("Video call").press("Enter");
  for (const tab of [bob, other]) await expect(incoming(tab)).toBeVisible();
  await expect(bob.page).toHaveTitle("ann is calling · Stentor");
  await expect.poll(async () => (await seen(bob)).tones + (await seen(other)).tones).toBe(1);
  await bob.page.keyboard.type(" sentence\n");
  await expect(bob.texts).toHaveText(["half a sentence"]);
  await expectAccessible(bob.page);

  await bob.page.keyboard.press("Control+Shift+S");
  await expect(stage(bob)).toBeFocused();
  await expect(other.page.getByText("You are in this call in another tab")).toBeVisible();
  await expectSeen(other, { tones: 0, capturing: 0 });
  await expectMedia(bob.page, { video: 1, audio: 1 });
  await expectSeen(bob, { tones: 0, capturing: 1 });
  await bob.page.keyboard.press("Control+Shift+M");
  await expect(tile(ann, "bob").getByRole("img", { name: "Muted" })).toBeVisible();
  await ann.page.keyboard.press("Control+Shift+O");
  await expect(tile(bob, "ann").locator("video")).toBeHidden();
  await expectSeen(ann, { capturing: 1 });
  await expectAccessible(bob.page);

  await bob.page.keyboard.press("Control+Shift+O");
  await expectPlaying(tile(ann, "bob"));
  await bob.button("Audio and video settings").press("Enter");
  const camera = (video: HTMLVideoElement): unknown => (video.srcObject as MediaStream).getVideoTracks()[0]?.label;
  // Chromium's second fake camera is a depth camera, whose frames WebRTC does not send.
  for (const label of ["fake_device_1", "fake_device_0"]) {
    await bob.page.getByRole("combobox", { name: "Camera" }).selectOption({ label });
    await expect.poll(() => bob.page.locator(".call-tile.own video").evaluate(camera)).toBe(label);
  }
  await expectPlaying(tile(ann, "bob"));

  await ann.page.keyboard.press("Control+k");
  await expect(ann.page.getByRole("searchbox", { name: "Find a conversation" })).toBeFocused();
  await expectPlaying(ann.page.locator(".call-bar"));
  await ann.page.getByRole("button", { name: "Return to call" }).press("Enter");
  await bob.page.reload();
  await expectMedia(bob.page, { video: 0, audio: 1 });
  await expect(bob.button("Unmute")).toBeVisible();
  await ann.button("Hang up").press("Enter");
  await expect(ann.list).toBeFocused();
  for (const tab of [ann, bob]) await expectSeen(tab, { capturing: 0 });
});

test("on a phone, a denied camera gives a voice call and a notice", async ({ visit }) => {
  const cy = await visit("cy", { more: "with=di", viewport: PHONE, permissions: ["microphone"], hasTouch: true });
  const di = await visit("di", { more: "with=cy", viewport: PHONE, hasTouch: true });
  await expect(di.box).toBeVisible();
  await cy.button("Call").click();
  await cy.button("Video call").click();
  await expect(stage(cy).getByRole("alert")).toContainText("The camera is blocked");
  await expect(incoming(di)).toBeVisible();
  expect(await incoming(di).boundingBox()).toMatchObject(PHONE);
  await expectFits(di.page, incoming(di));
  await screenshot(di.page, "call-phone");
  await di.button("Answer").click();
  await Promise.all([expectMedia(di.page, { video: 0, audio: 1 }), expectMedia(cy.page, { video: 1, audio: 1 })]);
  await expect(tile(di, "cy").locator("video")).toBeHidden();
  await expectFits(cy.page, stage(cy));
  await expectAccessible(cy.page);

  await di.button("Show chat").click();
  await di.box.fill("still here");
  await di.button("Send").click();
  await expect(cy.button("Show chat, 1 unread")).toBeVisible();
  await expectFits(di.page, di.page.locator(".call-bar, .pane > .bar"));
  await di.button("Hang up").click();
  await expect(cy.message("still here")).toBeInViewport();
});

test("old calls do not ring; history has them, and a running call rings after a reload", async ({ visit, connect }) => {
  const [ed, flo] = [await connect("ed"), await visit("flo", { more: "with=ed", script })];
  await expect(flo.box).toBeVisible();
  const [address, conversation] = [flo.page.url(), await ed.direct("flo")];
  const start = async (video: boolean): Promise<bigint | undefined> =>
    (await ed.call(Calls.method.start, { conversation, video })).call?.call;
  await flo.page.goto("about:blank");
  for (const video of [false, true]) await ed.call(Calls.method.leave, { conversation, call: await start(video) });
  await flo.page.goto(address);
  await expect(records(flo)).toHaveText([/Missed voice call/, /Missed video call/]);
  await expect(flo.room("ed")).toContainText("Missed video call");
  await ed.send(conversation, "are you there?");
  await expect(flo.room("ed")).toContainText("are you there?");
  expect(await seen(flo)).toMatchObject({ rings: 0, tones: 0 });

  await start(false);
  await expect(incoming(flo)).toBeVisible();
  await flo.page.reload();
  await flo.button("Decline").click();
  await flo.page.getByRole("button", { name: "Settings" }).click();
  await expect(records(flo).last()).toContainText("Declined");
  // This one rings above an open dialog.
  await start(false);
  await flo.button("Decline").click();
  await flo.page.keyboard.press("Escape");

  await records(flo).first().getByRole("button", { name: "Call back" }).click();
  await expect(stage(flo).getByRole("timer")).toHaveText("Ringing…");
  const { call } = await ed.call(Calls.method.get, { conversation });
  expect(call).toMatchObject({ startedBy: "flo", video: false });
  await ed.call(Calls.method.decline, { conversation, call: call?.call, busy: true });
  await expect(flo.page.getByRole("alert")).toContainText("In another call");
  await expect(records(flo).last()).toContainText("Busy");
  await expectSeen(flo, { tones: 0, capturing: 0 });
  await expectAccessible(flo.page);
});

test("a second call waits, and a missed one has a badge until it is seen", { tag: "@soak" }, async ({
  visit,
  connect,
}) => {
  const [kim, lee, max] = [await connect("kim"), await connect("lee"), await visit("max", { more: "with=kim" })];
  await expect(max.box).toBeVisible();
  const [first, conversation] = [await kim.direct("max"), await lee.direct("max")];
  const start = async (): Promise<bigint | undefined> =>
    (await lee.call(Calls.method.start, { conversation })).call?.call;
  const running = async (): Promise<unknown> => (await kim.call(Calls.method.get, { conversation: first })).call;
  const badge = max.room("lee").getByRole("img", { name: "Missed call" });
  await kim.call(Calls.method.start, { conversation: first });
  await max.button("Answer").click();
  await expect.poll(running).toMatchObject({ devices: { length: 2 } });
  await start();
  await expect(incoming(max)).toContainText("lee Incoming voice call");
  await expectAccessible(max.page);
  await max.button("Decline").click();
  await expect.poll(async () => (await lee.call(Calls.method.get, { conversation })).call).toBeUndefined();
  await lee.call(Calls.method.leave, { conversation, call: await start() });
  await expect(max.page).toHaveTitle("(1) max · Stentor");
  expect(await running()).toMatchObject({ devices: { length: 2 } });

  const call = await start();
  await max.button("End and answer").click();
  await expect.poll(running).toBeUndefined();
  await expect
    .poll(() => lee.call(Calls.method.get, { conversation }))
    .toMatchObject({ call: { devices: { length: 2 } } });
  await lee.call(Calls.method.leave, { conversation, call });
  await max.room("kim").click();
  await expect(badge).toHaveCount(0);

  const address = max.page.url();
  await max.page.goto("about:blank");
  await lee.call(Calls.method.leave, { conversation, call: await start() });
  await lee.send(conversation, "call me");
  await max.page.goto(`${address}#open=${first}`);
  await expect(max.room("lee")).toContainText("call me");
  await expect(badge).toBeVisible();
  await max.room("lee").click();
  await expect(badge).toHaveCount(0);

  await max.room("kim").click();
  await lee.call(Calls.method.leave, { conversation, call: await start() });
  await max.button("Unread").click();
  await expect(max.page.locator(".rooms button")).toHaveText([/lee.*Missed voice call/]);
  await max.room("lee").click();
  await expect(max.page).toHaveTitle("max · Stentor");
  await max.page.reload();
  await expect(max.room("lee")).toContainText("Missed voice call");
  await expect(badge).toHaveCount(0);
});

test("a group call has a banner, a limit, a speaker and a moderator", { tag: "@soak" }, async ({
  cluster,
  visit,
  connect,
}) => {
  const conversation = "standup";
  await group(cluster, conversation, "gil", "hal", "ida", "jo");
  const [gil, hal, ida] = (await Promise.all(
    ["gil", "hal", "ida"].map((user) => visit(user, { more: `open=${conversation}`, script })),
  )) as [Tab, Tab, Tab];
  const devices = [await connect("jo"), await connect("gil")];
  await gil.button("Voice call").click();
  await hal.button("Answer").click();
  await ida.button("Decline").click();
  await expect(ida.list).toContainText("started a voice call");
  await expect(ida.room(conversation)).toContainText("Call in progress");
  await expect(ida.page.getByRole("region", { name: "Call in progress" })).toContainText("2 in the call");
  await expectAccessible(ida.page);

  const joined = await Promise.all(devices.map((device) => device.call(Calls.method.start, { conversation })));
  await ida.button("Join").click();
  await expect(ida.page.getByRole("alert")).toHaveText("This call is full.");
  await expectSeen(ida, { capturing: 0 });
  for (const device of devices) await device.call(Calls.method.leave, { conversation, call: joined[0]?.call?.call });
  await ida.button("Join with video").click();
  await expectMedia(gil.page, { video: 1, audio: 2 });
  await expect(gil.page.getByRole("figure")).toHaveCount(3);

  await hal.button("Mute").click();
  await gil.button("Show the speaker large").click();
  const width = async (name: string): Promise<number> => (await tile(gil, name).boundingBox())?.width ?? 0;
  await expect.poll(() => width("ida")).toBeGreaterThan(900);
  await gil.button("Pin hal").click();
  await expect.poll(() => width("hal")).toBeGreaterThan(900);

  await gil.button("People in the call").click();
  await expectAccessible(gil.page);
  await gil.button("Remove ida from the call").click();
  await expect(ida.page.getByRole("alert")).toContainText("You were removed from the call");
  await gil.button("End the call for everybody").click();
  for (const tab of [gil, hal, ida]) await expectSeen(tab, { capturing: 0 });
  await expect(records(hal)).toHaveText([/Voice call.* · \d:\d\d/]);
});

test("a call without a media path says that TURN is missing", async ({ visit }) => {
  const [kim, lu] = [
    await visit("kim", { more: "with=lu", script: FIREWALLED }),
    await visit("lu", { more: "with=kim" }),
  ];
  await expect(lu.box).toBeVisible();
  const setRelay = async (isOn: boolean): Promise<void> => {
    await kim.page.getByRole("button", { name: "Settings" }).click();
    await kim.page.getByRole("checkbox", { name: "Hide my IP address" }).setChecked(isOn);
    await kim.page.keyboard.press("Escape");
  };
  await setRelay(true);
  await kim.button("Voice call").click();
  await expect(kim.page.getByRole("alert")).toContainText("no TURN relay to hide your IP address");
  await setRelay(false);
  await kim.button("Voice call").click();
  await lu.button("Answer").click();
  // The clock skips most of the 15 s for which a path is tried.
  await expect.poll(() => kim.page.evaluate("!!recordedConnections[0]?.remoteDescription")).toBe(true);
  await kim.page.evaluate("{ const now = performance.now.bind(performance); performance.now = () => now() + 13_000; }");
  await expect(stage(kim).getByRole("alert")).toContainText("cannot get through: this server has no TURN relay");
  await expect(stage(kim).getByRole("timer")).toHaveText("No connection");
  await kim.button("Hang up").click();
  await expect(stage(lu)).toBeHidden();
});

test.describe("through LiveKit", () => {
  test.skip(!LIVEKIT, "part of `make calls-test`");
  test.use({ servers: "livekit" });

  test("the chat shows camera and screen, and its policy allows the media server", async ({ cluster, visit }) => {
    await group(cluster, "all-hands", "max", "nia");
    const max = await visit("max", { more: "open=all-hands", script });
    const nia = await visit("nia", { more: "open=all-hands", script });
    await expect(nia.box).toBeVisible();
    const connected = nia.page.waitForEvent("websocket", (socket) => socket.url().includes("/rtc"));
    await max.button("Video call").click();
    await nia.button("Voice only").click();
    await connected;
    await expectPlaying(tile(nia, "max"));
    await nia.button("Share screen").click();
    await expectPlaying(tile(max, /’s screen/));
    await Promise.all([max, nia].map((tab) => expectMedia(tab.page, { video: 1, audio: 1 })));
    for (const tab of [max, nia]) {
      await tab.button("Hang up").click();
      await expectSeen(tab, { capturing: 0 });
    }
  });
});
