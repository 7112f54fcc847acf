// The chat's main flows, in Firefox and in WebKit.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "@playwright/test";
import type { Cluster } from "../support/cluster.js";
import { setPolicy } from "../support/encrypted.js";
import { turned } from "../support/media.js";
import { type Fixtures, test } from "./fixtures.js";
import { button, dialog, ESCAPE, field, find, message, type Profile, type Query } from "./profile.js";

const SETTINGS = button(/Settings$/);
const room = (title: string): Query => [...find("nav li button"), ...find("strong", title)];
const status = (text: RegExp): Query => find("[role=status]", text);

async function address(cluster: Cluster, user: string, device = "browser"): Promise<string> {
  return `${cluster.url()}/chat/#token=${await cluster.token(user, device)}`;
}

async function act(profile: Profile, words: string, action: string): Promise<void> {
  await profile.click([...message(words), ...button("Message actions")]);
  await profile.click(button(action));
}

async function closeDialog(profile: Profile, title: string): Promise<void> {
  await profile.click([...dialog(title), ...button("Close")]);
}

/** Waits until the picture is decoded, and stands upright. */
async function seesPicture(profile: Profile): Promise<void> {
  const picture = [...button("Photo: flag.jpg"), ...find("img:not(.blurred)")];
  const ratios = () => profile.map(picture, (image: HTMLImageElement) => image.naturalWidth / image.naturalHeight);
  await expect.poll(ratios).toEqual([expect.closeTo(2 / 3, 1)]);
}

/** The picture has EXIF data, so the browser rotates and re-encodes it before the upload. */
async function sendPicture(cluster: Cluster, sender: Profile, caption: string): Promise<void> {
  const drawn = await sender.evaluate(() => {
    const canvas = Object.assign(document.createElement("canvas"), { width: 1_200, height: 800 });
    const context = canvas.getContext("2d") as CanvasRenderingContext2D;
    context.fillStyle = "gold";
    context.fillRect(0, 0, 600, 800);
    return canvas.toDataURL("image/jpeg");
  });
  const path = join(cluster.dir, "flag.jpg");
  const buffer = Buffer.from(drawn.replace(/.*,/, ""), "base64");
  writeFileSync(path, turned({ name: "flag.jpg", mimeType: "image/jpeg", buffer }).buffer);
  await sender.type(find("main input[type=file]"), path);
  await sender.sees(button(/^Remove.*flag\.jpg/));
  await sender.say(caption);
}

async function signOut(profile: Profile): Promise<void> {
  await profile.click(SETTINGS);
  await profile.click(button("Sign out"));
  await profile.sees(status(/You are signed out/));
  await expect.poll(() => profile.evaluate(() => indexedDB.databases())).toEqual([]);
  await profile.load();
  await profile.sees(find("h1", "Welcome to Stentor"));
}

async function openKeys(profile: Profile): Promise<void> {
  await profile.click(SETTINGS);
  await profile.click(button("Encryption"));
  await profile.sees(status(/This device is approved/));
}

async function closeKeys(profile: Profile): Promise<void> {
  for (const title of ["Encryption", "Settings"]) await closeDialog(profile, title);
}

/** Ann and Bob, each with the first message of their encrypted conversation on the screen. */
async function encryptedPair({ cluster, network, open }: Fixtures): Promise<[Profile, Profile]> {
  await setPolicy(cluster, "require", await network.forward(cluster.url()));
  const bob = await open("bob", await address(cluster, "bob"));
  await openKeys(bob);
  await closeKeys(bob);
  const ann = await open("ann", `${await address(cluster, "ann")}&with=bob`);
  await ann.say("Only for Bob");
  await bob.click(room("ann"));
  for (const profile of [ann, bob]) {
    await profile.reads("Only for Bob");
    await profile.sees(find("nav [role=img]", "End-to-end encrypted"));
  }
  return [ann, bob];
}

test("a plain conversation", async ({ cluster, open }) => {
  const bob = await open("bob", `${cluster.url()}/chat/`);
  const ann = await open("ann", `${await cluster.run("token", "--user=ann", "--link")}&with=bob`);
  const token = await cluster.token("bob");
  const texts = ["Tea at four?", "Grüße, 你好"];

  await test.step("sign-in by a link and by a token", async () => {
    await bob.type(find("input[name=token]"), token);
    await bob.click(button("Sign in"));
    for (const profile of [ann, bob]) await profile.sees(SETTINGS);
    expect(await ann.evaluate(() => location.hash)).toBe("");
  });
  await test.step("sending and receiving", async () => {
    await ann.say("Tea at four?");
    await bob.click(room("ann"));
    await bob.reads("Tea at four?");
    await bob.say("Grüße, 你好");
    for (const profile of [ann, bob]) await profile.reads(...texts);
    await ann.sees([...message("Tea at four"), ...find("[role=img]", "Read")]);
  });
  await test.step("a reaction and a reply", async () => {
    await act(bob, "Tea at four", "👍");
    await ann.sees(button("👍 1"));
    await act(bob, "Tea at four", "Reply");
    await bob.say("In the garden");
    texts.push("In the garden");
    await ann.sees([...message("In the garden"), ...button(/Tea at four/)]);
  });
  await test.step("a picture", async () => {
    await sendPicture(cluster, ann, "Our flag");
    texts.push("Our flag");
    await seesPicture(bob);
  });
  await test.step("history after a reload", async () => {
    await bob.load();
    await bob.reads(...texts);
    await bob.sees(button("👍 1"));
    await seesPicture(bob);
  });
  await test.step("search", async () => {
    const hits = async () => (await cluster.rows("search", "garden", "--user=ann")).length;
    await expect.poll(hits).toBeGreaterThan(0);
    await ann.click([...find("nav"), ...button("Search messages")]);
    await ann.type(field("Search messages"), "garden");
    await ann.click([...find("ul", "Search results"), ...button(/In the garden/)]);
    await ann.sees(find("article.linked", /In the garden/));
    await ann.type(field("Search messages"), ESCAPE);
  });
  await test.step("reconnect after a gateway restart", async () => {
    await cluster.run("cluster", "kill", "gateway-1");
    await ann.sees([...status(/^Connection$/), ...find("p", /Reconnecting/)]);
    await ann.say("Still there?");
    await cluster.run("cluster", "start", "gateway-1");
    for (const profile of [bob, ann]) await profile.reads(...texts, "Still there?");
  });
  await test.step("sign-out", async () => {
    await signOut(bob);
    await bob.type(find("input[name=token]"), token);
    await bob.click(button("Sign in"));
    await bob.sees(find("[role=alert]", /revoked/));
  });
});

test("an encrypted conversation", async ({ cluster, network, open }) => {
  const [ann, bob] = await encryptedPair({ cluster, network, open });
  const texts = ["Only for Bob", "Only for Ann", "Our flag"];

  await test.step("texts in both directions, and a picture", async () => {
    await bob.say("Only for Ann");
    await ann.reads("Only for Bob", "Only for Ann");
    await sendPicture(cluster, ann, "Our flag");
    await seesPicture(bob);
  });
  await test.step("history after a reload", async () => {
    await bob.load();
    await bob.reads(...texts);
  });
  const key = await test.step("a recovery key, and sign-out", async () => {
    await openKeys(bob);
    await bob.click([...dialog("Encryption"), ...button("Create a recovery key")]);
    const key = await bob.sees(field("Recovery key"));
    await closeKeys(bob);
    await signOut(bob);
    return key;
  });
  await test.step("recovery on a new profile", async () => {
    const laptop = await open("laptop", await address(cluster, "bob", "laptop"));
    await laptop.click(button("Approve this device to read encrypted messages"));
    await laptop.click(button(/Use .*recovery key/));
    await laptop.type(field("Recovery key"), key);
    await laptop.click(button("Recover"));
    await laptop.sees(status(/This device is approved/));
    await closeDialog(laptop, "Encryption");
    await laptop.click(room("ann"));
    await laptop.reads(...texts);
    await seesPicture(laptop);
    await laptop.say("From the laptop");
    await ann.reads(...texts, "From the laptop");
  });
});

/** Runs in the page, and gives it `received()`: the decoded frames and the audio energy of its calls. */
function recordConnections(): void {
  const connections: RTCPeerConnection[] = [];
  window.RTCPeerConnection = new Proxy(RTCPeerConnection, {
    construct(target, [configuration]) {
      connections.push(new target(configuration));
      return connections.at(-1) as RTCPeerConnection;
    },
  });
  const received = async (): Promise<Received> => {
    const sums = { frames: 0, energy: 0 };
    for (const connection of connections.filter(({ signalingState }) => signalingState !== "closed"))
      (await connection.getStats()).forEach((stat) => {
        if (stat.type !== "inbound-rtp") return;
        sums.frames += stat.framesDecoded ?? 0;
        sums.energy += stat.totalAudioEnergy ?? 0;
      });
    return sums;
  };
  Object.assign(window, { received });
}

interface Received {
  frames: number;
  energy: number;
}

test("an encrypted video call", { tag: "@webrtc" }, async ({ cluster, network, open }) => {
  // Firefox gathers no candidates on loopback alone. Both ends of this pair are in the namespace.
  const pair =
    "ip link add near type veth peer far && ip address add 10.0.0.1/24 dev near && ip link set near up && ip link set far up";
  expect(await network.run(["sh", "-c", pair])).toMatchObject({ failed: false });
  const [ann, bob] = await encryptedPair({ cluster, network, open });
  for (const profile of [ann, bob]) await profile.evaluate(recordConnections);

  await ann.click(button("Video call"));
  await bob.click(button("Answer"));
  for (const [profile, partner] of [[ann, "bob"] as const, [bob, "ann"] as const]) {
    const received = () => profile.evaluate((): Promise<Received> => Reflect.get(window, "received")());
    await expect.poll(async () => (await received()).frames).toBeGreaterThan(10);
    await expect.poll(async () => (await received()).energy).toBeGreaterThan(0);
    const video = [...find("figure", partner), ...find("video")];
    const plays = () => profile.map(video, (it: HTMLVideoElement) => it.videoWidth > 0 && !it.paused);
    await expect.poll(plays).toEqual([true]);
  }
  await bob.click(button("Hang up"));
  for (const profile of [ann, bob]) await profile.sees(find(".call-row", /Video call.* · \d:\d\d/));
});
