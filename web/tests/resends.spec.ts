// Situations in which other messengers have lost or leaked encrypted messages, with devices in Node on real nodes.

import { expect } from "@playwright/test";
import * as sdk from "../../clients/web/src/node.js";
import type { Cluster } from "./support/cluster.js";
import { test as base, setPolicy, textsOf } from "./support/encrypted.js";

const SOAK = { tag: "@soak" };
const WAITS = "NOT_A_MEMBER";

/** A device that comes and goes. Its user and its conversation are the test's own. */
class Device {
  store = new sdk.MemoryRowStore();
  client!: sdk.Client;

  constructor(
    private readonly cluster: Cluster,
    readonly room: string,
    readonly user: string,
    readonly name: string,
  ) {}

  get keys(): sdk.DeviceKeys {
    return sdk.keysOf(this.client);
  }

  async connect(): Promise<this> {
    const token = await this.cluster.token(this.user, this.name);
    this.client = new sdk.Client({ url: this.cluster.url(), token, encryption: { store: this.store } });
    await this.keys.getStatus();
    return this;
  }

  /** Does what is due, and goes offline. */
  async leave(): Promise<void> {
    await this.keys.syncResends();
    await this.client.close();
  }

  async visit(): Promise<void> {
    await (await this.connect()).leave();
  }

  async create(...participants: string[]): Promise<void> {
    await this.client.create({
      kind: sdk.ConversationKind.GROUP,
      conversation: this.room,
      participants,
      encrypted: true,
    });
  }

  async send(text: string): Promise<bigint> {
    return (await this.client.send(this.room, text)).seq;
  }

  reads(...texts: string[]): Promise<void> {
    return expect.poll(() => textsOf(this.client, this.room)).toEqual(texts);
  }

  async waitingFor(seq: bigint): Promise<string[]> {
    const { users } = await this.keys.listWaiting({ conversation: this.room });
    return users.filter((it) => sdk.waitsFor(it, seq)).map(({ cause }) => sdk.WaitingCause[cause]);
  }

  async readers(seq: bigint): Promise<number | undefined> {
    const request = { conversation: this.room, seqs: [seq] };
    return (await this.client.call(sdk.Messages.method.countReceipts, request)).counts[0]?.read;
  }

  async isAsked(): Promise<boolean> {
    return (await this.keys.listWarnings()).warnings.some(({ kind }) => kind === sdk.WarningKind.RESEND_ASKED);
  }

  async signOut(): Promise<void> {
    await this.keys.syncArchive();
    await this.client.close();
    const removal = { device: this.name, revokeTokens: true };
    await this.cluster.call("Users/RemoveDevice", removal, await this.cluster.token(this.user, "api"));
  }
}

interface People {
  id(name: string): string;
  offline(user: string, device?: string): Device;
  online(user: string, device?: string): Promise<Device>;
  recovered(user: string, device: string, key: string): Promise<Device>;
}

const test = base.extend<{ people: People }>({
  people: async ({ cluster }, use, { testId }) => {
    await setPolicy(cluster, "allow");
    const [room, devices] = [`${testId.slice(-8)}-${Date.now()}`, [] as Device[]];
    const id = (name: string): string => `${name}-${room}`;
    const offline = (user: string, name = "first"): Device => {
      devices.push(new Device(cluster, room, id(user), name));
      return devices.at(-1) as Device;
    };
    const online = (user: string, name?: string): Promise<Device> => offline(user, name).connect();
    const recovered = async (user: string, name: string, key: string): Promise<Device> => {
      const device = await online(user, name);
      await device.keys.recover({ key });
      return device;
    };
    await use({ id, offline, online, recovered });
    await Promise.all(devices.map((it) => it.client?.close()));
  },
});

/** Ann and Bob, who has a recovery key, have exchanged the message "hello". */
async function pair({ online }: People): Promise<[Device, Device, string]> {
  const [ann, bob] = [await online("ann"), await online("bob")];
  const { key } = await bob.keys.createRecoveryKey();
  await ann.create(bob.user);
  await ann.send("hello");
  await bob.reads("hello");
  await bob.keys.syncArchive();
  return [ann, bob, key];
}

test("a message of a sign-out arrives, although the two are never online together", SOAK, async ({ people }) => {
  const [ann, bob, key] = await pair(people);
  await bob.signOut();
  const seq = await ann.send("at night");
  expect(await ann.waitingFor(seq)).toEqual(["NO_DEVICE"]);
  await ann.leave();
  const morning = await people.recovered("bob", "morning", key);
  await morning.reads("hello", WAITS);
  await morning.leave();
  await ann.connect();
  expect([await ann.waitingFor(seq), await ann.isAsked()]).toEqual([["RESEND"], false]);
  await ann.leave();
  await (await morning.connect()).reads("hello", "at night");
});

test("a new device gets what a sleeping one has not archived", SOAK, async ({ people }) => {
  const [ann, laptop, key] = await pair(people);
  await laptop.leave();
  await ann.send("on Friday");
  const phone = await people.recovered("bob", "phone", key);
  await phone.reads("hello", "on Friday");
  await (await laptop.connect()).reads("hello", "on Friday");
});

test("a message that was served to a device that is lost is served again", SOAK, async ({ people }) => {
  const ann = await people.online("ann");
  await ann.create(people.id("bob"));
  await ann.send("welcome");
  await ann.leave();
  const lost = await people.online("bob", "lost");
  const { key } = await lost.keys.createRecoveryKey();
  await lost.reads(WAITS);
  await lost.leave();
  await (await ann.connect()).keys.syncResends();
  await (await people.recovered("bob", "next", key)).reads("welcome");
});

test("a sender who was away reaches the recipient's new device", SOAK, async ({ people }) => {
  const [ann, old, key] = await pair(people);
  await ann.leave();
  const next = await people.recovered("bob", "next", key);
  await old.signOut();
  for (const text of ["a", "b"]) await next.send(text);
  await ann.connect();
  await Promise.all(["1", "2", "3"].map((text) => ann.send(text)));
  for (const device of [next, ann]) await device.reads("hello", "a", "b", "1", "2", "3");
});

test("two devices of a sender serve one request, and the message arrives once", SOAK, async ({ people }) => {
  const ann = await people.online("ann");
  const second = await people.recovered("ann", "second", (await ann.keys.createRecoveryKey()).key);
  await ann.create(people.id("bob"));
  const seq = await ann.send("once");
  await second.reads("once");
  await Promise.all([ann.leave(), second.leave()]);
  const bob = await people.online("bob");
  await bob.reads(WAITS);
  await bob.leave();
  await Promise.all([ann.visit(), second.visit()]);
  await (await bob.connect()).reads("once");
  await ann.connect();
  await expect.poll(() => ann.waitingFor(seq)).toEqual([]);
  expect((await bob.keys.listWarnings()).warnings).toEqual([]);
});

test("the name of a former device gets nothing, and each new key needs consent", SOAK, async ({ people }) => {
  const [ann, bob] = await pair(people);
  await bob.signOut();
  const thief = await people.online("bob", bob.name);
  await thief.reads("NOT_APPROVED");
  for (const round of [1, 2]) {
    const device = round === 1 ? thief : await people.online("bob", "third");
    await device.keys.replaceUserKey();
    await expect.poll(() => ann.isAsked()).toBe(true);
    for (const one of [ann, device]) await one.keys.syncResends();
    await device.reads(WAITS);
    await ann.leave();
    const { number } = await (await ann.connect()).keys.getSafetyNumber({ user: bob.user });
    expect((await ann.keys.trust({ user: bob.user, number, resend: true })).verified).toBe(false);
    await device.reads("hello");
    await device.leave();
  }
});

test("a user who has left and returned gets only the messages of their stays", SOAK, async ({ people }) => {
  const [ann, user] = [await people.online("ann"), people.id("cat")];
  await ann.create();
  for (const [text, change] of [["m1", "add"], ["m2", "remove"], ["m3", "add"], ["m4"]] as const) {
    await ann.send(text);
    if (change) await ann.client[`${change}Participant`]({ conversation: ann.room, user });
  }
  const cat = await people.online("cat");
  await expect.poll(() => textsOf(cat.client, cat.room)).toContain("m4");
  expect((await textsOf(cat.client, cat.room)).filter((text) => ["m1", "m3", WAITS].includes(text))).toEqual([]);
});

test("a reply after a waiting message does not make that one read", SOAK, async ({ people }) => {
  const ann = await people.online("ann");
  const cat = await people.online("cat");
  await cat.leave();
  await ann.create(people.id("bob"), people.id("cat"));
  const first = await ann.send("first");
  await ann.leave();
  const bob = await people.online("bob");
  await bob.reads(WAITS);
  await bob.send("what?");
  const later = await (await cat.connect()).send("later");
  await bob.reads(WAITS, "what?", "later");
  await bob.client.call(sdk.Users.method.moveCursors, { read: [{ conversation: bob.room, seq: later }] });
  await expect.poll(() => cat.readers(later)).toBe(1);
  await bob.leave();
  await ann.connect();
  expect([await ann.readers(first), await ann.waitingFor(first)]).toEqual([0, ["RESEND"]]);
  await (await bob.connect()).reads("first", "what?", "later");
  await expect.poll(() => ann.readers(first)).toBe(1);
});

test("a device that awaits approval marks nothing as read", SOAK, async ({ people }) => {
  const [ann, bob] = await pair(people);
  await bob.leave();
  const [seq, unapproved] = [await ann.send("private"), await people.online("bob", "unapproved")];
  await unapproved.reads("NOT_APPROVED", "NOT_APPROVED");
  await unapproved.client.call(sdk.Users.method.moveCursors, { read: [{ conversation: bob.room, seq }] });
  await expect.poll(() => ann.waitingFor(seq)).toEqual(["RESEND"]);
  expect(await ann.readers(seq)).toBe(0);
  await (await bob.connect()).reads("hello", "private");
  await expect.poll(() => ann.waitingFor(seq)).toEqual([]);
});

test("a sender who has signed out right after sending serves from the archive", SOAK, async ({ people }) => {
  const ann = await people.online("ann");
  const { key } = await ann.keys.createRecoveryKey();
  await ann.create(people.id("bob"));
  await ann.send("last words");
  await ann.signOut();
  const bob = await people.online("bob");
  await bob.reads(WAITS);
  await (await people.recovered("ann", "next", key)).reads("last words");
  await bob.reads("last words");
});

test("a device whose storage was evicted keeps its name, and recovers everything", SOAK, async ({ people }) => {
  const [ann, bob, key] = await pair(people);
  await bob.leave();
  await ann.send("before");
  bob.store = new sdk.MemoryRowStore();
  expect((await (await bob.connect()).keys.getStatus()).approved).toBe(false);
  await ann.send("after");
  await bob.keys.recover({ key });
  await bob.reads("hello", "before", "after");
  await ann.send("later");
  await bob.reads("hello", "before", "after", "later");
  expect(await ann.isAsked()).toBe(false);
});
