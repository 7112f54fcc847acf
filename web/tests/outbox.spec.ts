// Edits, deletions, reactions and uploads that wait for a connection, in order with texts.

import { expect } from "@playwright/test";
import * as sdk from "../../clients/web/src/node.js";
import { Tab } from "./support/chat.js";
import { setPolicy, test } from "./support/encrypted.js";
import { pick, plain } from "./support/media.js";
import { Wire } from "./support/wire.js";

const { GROUP } = sdk.ConversationKind;

/** The events after a seq, in words. */
async function log(client: sdk.Client, conversation: string, afterSeq: bigint): Promise<string[]> {
  const { events } = await client.history({ conversation, afterSeq });
  return events
    .filter(({ relation, hidden }) => relation !== sdk.Relation.COMMIT && !hidden)
    .map((event) =>
      event.aboutSeq ? sdk.Relation[event.relation] : `${sdk.text(event)}${"+file".repeat(event.files.length)}`,
    );
}

for (const encrypted of [false, true]) {
  test(`changes survive a restart, and keep their order with texts and uploads${encrypted ? ", encrypted" : ""}`, async ({
    cluster,
  }) => {
    if (encrypted) await setPolicy(cluster, "allow");
    const [wire, conversation, store] = [await Wire.open(cluster), `queue-${encrypted}`, new sdk.MemoryStore()];
    const encryption = encrypted && { store: new sdk.MemoryRowStore() };
    const options = {
      url: wire.url,
      token: await cluster.token("quin", `d-${encrypted}`),
      store,
      encryption,
    };
    let client = new sdk.Client({ ...options, outbox: sdk.outbox() });
    await client.create({ conversation, kind: GROUP, encrypted });
    const [doomed, { seq }] = [await client.send(conversation, "doomed"), await client.send(conversation, "tpyo")];
    const stores = new sdk.Stores(client);
    const messages = stores.messages(conversation, { messagesOnly: true });
    messages.subscribe(() => {});
    const shown = () => messages.getSnapshot().events.map((event) => [sdk.text(event), event.reactions.length]);
    await expect.poll(shown).toEqual([
      ["doomed", 0],
      ["tpyo", 0],
    ]);
    wire.cut(true);
    await expect.poll(() => client.status.state).not.toBe("online");
    const results = Promise.allSettled([
      client.send(conversation, "one"),
      stores.outgoing.edit({ conversation, seq, text: "typo" }),
      stores.outgoing.react({ conversation, seq: 999n, reaction: "👎" }),
      client.send(conversation, "cancelled"),
      client.send(conversation, "two"),
      stores.outgoing.react({ conversation, seq, reaction: "👍" }),
      stores.outgoing.delete({ conversation, seq: doomed.seq }),
    ]);
    client.cancelSend(client.pending[3] as sdk.Send);
    await expect.poll(() => messages.getSnapshot().outgoing.map(({ send }) => send.text)).toEqual(["one", "two"]);
    expect(shown()).toEqual([
      ["", 0],
      ["typo", 1],
    ]);
    await client.close();
    expect((await results)[3]).toMatchObject({ reason: { reason: "CANCELLED" } });

    client = new sdk.Client({ ...options, outbox: sdk.outbox() });
    const refusals: string[] = [];
    client.on(
      "answered",
      (send, answer) => "reason" in answer && refusals.push(`${sdk.changeOf(send)?.type} ${answer.reason}`),
    );
    const upload = client.send(conversation, "three", [{ content: new Blob(["attached"]), name: "a.txt" }]);
    const last = client.send(conversation, "four");
    wire.cut(false);
    await last;
    // An encrypted reaction is an event of another relation.
    const reaction = encrypted ? expect.any(String) : "REACTION_ADDED";
    expect(await log(client, conversation, seq)).toEqual([
      "one",
      "EDIT",
      "two",
      reaction,
      "DELETED",
      "three+file",
      "four",
    ]);
    expect(refusals).toEqual(["react UNKNOWN_EVENT"]);
    const [sent] = (await client.history({ conversation, seqs: [(await upload).seq] })).events;
    expect(await (await sdk.downloadFile(client, conversation, sent?.files[0]?.id ?? "")).text()).toBe("attached");
    await client.close();
  });
}

for (const encrypted of [false, true]) {
  test(`a pending message is edited${encrypted ? ", encrypted" : ""}`, async ({ cluster }) => {
    await setPolicy(cluster, "allow");
    const [conversation, token] = [`pending-${encrypted}`, await cluster.token("pam", `d-${encrypted}`)];
    const encryption = encrypted && { store: new sdk.MemoryRowStore() };
    const options = { url: cluster.url(), token, store: new sdk.MemoryStore(), encryption, outbox: sdk.outbox() };
    let client = new sdk.Client(options);
    await client.create({ conversation, kind: GROUP, encrypted });
    const { seq } = await client.send(conversation, "first");
    client.setPaused(true);
    const { outgoing } = new sdk.Stores(client);
    for (const message of ["tpyo", "next", { text: "refused", replyTo: 999n }])
      client.send(conversation, message).catch(() => {});
    for (const send of [client.pending[0], client.pending[2]])
      outgoing.edit({ conversation, text: "typo" }, send).catch(() => {});
    const shown = outgoing.of(conversation).getSnapshot();
    expect(shown.slice(-3).map(({ send }) => send.text)).toEqual(["typo", "next", "typo"]);
    await client.close();

    // This client ends between the message's response and the edit.
    client = new sdk.Client(options);
    await new Promise((resolve) => client.on("answered", () => resolve(client.close())));
    client = new sdk.Client(options);
    const stores = new sdk.Stores(client);
    await client.send(conversation, { text: "lsat", clientId: "last" });
    await stores.outgoing.edit({ conversation, text: "last" }, { clientId: "last" });
    expect(await log(client, conversation, seq)).toEqual(["typo", "next", "EDIT", "last", "EDIT"]);
    await client.close();
  });
}

test("a client without the outbox leaves a stored change for one that has it", async ({ cluster }) => {
  await setPolicy(cluster, "allow");
  const encryption = { store: new sdk.MemoryRowStore() };
  const options = { url: cluster.url(), token: await cluster.token("rex"), store: new sdk.MemoryStore(), encryption };
  for (const encrypted of [false, true]) {
    const [first, conversation] = [new sdk.Client({ ...options, outbox: sdk.outbox() }), `downgrade-${encrypted}`];
    await first.create({ conversation, kind: GROUP, encrypted });
    const { seq } = await first.send(conversation, "first");
    first.setPaused(true);
    new sdk.Stores(first).outgoing.edit({ conversation, seq, text: "later" }).catch(() => {});
    await first.close();
    const [second, answers] = [new sdk.Client(options), [] as unknown[]];
    second.on("answered", (_, answer) => answers.push("reason" in answer && answer.reason));
    await expect(new sdk.Stores(second).outgoing.delete({ conversation, seq })).rejects.toThrow(/outbox/);
    await second.send(conversation, "second");
    expect([await log(second, conversation, seq), answers]).toEqual([["second"], [false]]);
    await second.close();
    const third = new sdk.Client({ ...options, outbox: sdk.outbox() });
    await expect.poll(() => log(third, conversation, seq)).toEqual(["second", "EDIT"]);
    await third.close();
  }
});

test("a file is uploaded again if the server no longer has it", async ({ cluster }) => {
  const client = new sdk.Client({ url: cluster.url(), token: await cluster.token("uma"), outbox: sdk.outbox() });
  const [conversation, ids, call] = ["expiry", new Set<string>(), client.call.bind(client)];
  await client.create({ conversation, kind: GROUP });
  client.call = (method, request) => {
    for (const id of (request as { ids?: string[] }).ids ?? []) ids.add(id);
    return call(method, request);
  };
  const refused = client.send(conversation, { replyTo: 999n }, [{ content: new Blob(["attached"]) }]);
  const files = client.pending[0]?.files;
  await expect(refused).rejects.toMatchObject({ reason: "UNKNOWN_EVENT" });
  await expect(client.send(conversation, { replyTo: 999n, files })).rejects.toMatchObject({ reason: "UNKNOWN_EVENT" });
  expect(ids.size).toBe(1);
  for (const id of ids) await sdk.removeUpload(client, conversation, id);
  await client.send(conversation, { files });
  expect(ids.size).toBe(2);
  await client.close();
});

test("the chat takes the device from a tab without the outbox, and keeps a refused edit", async ({
  cluster,
  device,
  newBrowser,
}) => {
  const [ida, conversation] = [await device("ida", { encryption: false }), "upgrade"];
  await ida.create({ conversation, kind: GROUP, participants: ["ned"] });
  const [context, token] = [await newBrowser(), await cluster.token("ned")];
  const old = await context.newPage();
  await old.goto(`${cluster.url()}/console/`);
  await old.evaluate(`import("/stentor.js").then(({ Client }) =>
    (window.client = new Client({ url: location.origin, token: "${token}" })).ready)`);
  const tab = await Tab.open(context, `${cluster.url()}/chat/#token=${token}`);
  await expect(tab.box).toBeVisible();
  const seq = BigInt(await old.evaluate<string>(`client.send("upgrade", "tpyo").then(({ seq }) => String(seq))`));
  await tab.act("tpyo", "Edit");
  await tab.say("typo");
  await expect.poll(() => log(ida, conversation, seq)).toEqual(["EDIT"]);

  await tab.act("typo", "Edit");
  await ida.delete({ conversation, seq });
  await tab.say("many new words");
  await expect(tab.message("many new words")).toContainText("Not sent.");
  await tab.page.reload();
  await tab.message("many new words").getByRole("button", { name: "Discard" }).click();
  await expect(tab.message("many new words")).toHaveCount(0);
});

test("the edits of a refused or cancelled message are cancelled, and the refused one has their text", async ({
  cluster,
}) => {
  const [conversation, token] = ["unsent", await cluster.token("una")];
  const client = new sdk.Client({ url: cluster.url(), token, outbox: sdk.outbox() });
  await client.create({ conversation, kind: GROUP });
  client.setPaused(true);
  const { outgoing } = new sdk.Stores(client);
  client.send(conversation, { text: "tpyo", replyTo: 999n }).catch(() => {});
  client.send(conversation, "caption", [{ content: new Blob(["x"]) }]).catch(() => {});
  await expect.poll(() => client.pending).toHaveLength(2);
  const sends = client.pending;
  const edits = sends.map((send) => outgoing.edit({ conversation, text: "typo" }, send).catch(({ reason }) => reason));
  await expect.poll(() => client.pending).toHaveLength(4);
  for (const send of sends.slice(1)) client.cancelSend(send);
  client.setPaused(false);
  expect(await Promise.all(edits)).toEqual(["CANCELLED", "CANCELLED"]);
  const shown = outgoing.of(conversation).getSnapshot();
  expect(shown.map(({ send, refusal }) => [send.text, refusal?.reason])).toEqual([["typo", "UNKNOWN_EVENT"]]);
  await client.close();
});

test("in the chat, a text overtakes a photo that is not prepared, and waits for at most 8 MiB", async ({
  device,
  visit,
}) => {
  const [xia, conversation] = [await device("xia", { encryption: false }), "bound"];
  await xia.create({ conversation, kind: GROUP, participants: ["yan"] });
  const [tab, { head }] = [await visit("yan", { more: "open=bound" }), await xia.show({ conversation })];
  let [release, uploads] = [(): void => {}, 0];
  const released = new Promise<void>((resolve) => (release = resolve));
  await tab.page.route("**/files", (route) => {
    uploads++;
    return released.then(() => route.continue()).catch(() => {});
  });
  await tab.page.evaluate("createImageBitmap = () => new Promise(() => {}); 0");
  await pick(tab, { name: "slow.png", mimeType: "image/png", buffer: Buffer.from("slow") });
  await tab.say("photo");
  await tab.say("early");
  await expect.poll(() => log(xia, conversation, head)).toEqual(["early"]);
  for (const [at, name] of ["one", "two"].entries()) {
    await pick(tab, plain(`${name}.txt`, "x".repeat(5 << 20)));
    await tab.say(name);
    await expect.poll(() => uploads).toBe(at + 1);
  }
  await tab.say("late");
  await expect.poll(() => uploads).toBe(3);
  release();
  await expect.poll(() => log(xia, conversation, head)).toHaveLength(4);
  // Only the first file has moved to the outbox, which uploads it again.
  expect(uploads).toBe(3);
});

test("in the chat, a text waits for small files and overtakes a large one", async ({ device, visit }) => {
  const [vic, conversation] = [await device("vic", { encryption: false }), "album"];
  await vic.create({ conversation, kind: GROUP, participants: ["wes"] });
  const [tab, { head }] = [await visit("wes", { more: "open=album" }), await vic.show({ conversation })];
  let release = (): void => {};
  const released = new Promise<void>((resolve) => (release = resolve));
  await tab.page.route("**/files", (route) => released.then(() => route.continue()).catch(() => {}));
  // More small files than are uploaded at a time.
  for (const [name, contents] of Object.entries({ large: ["x".repeat(9 << 20)], small: ["x", "y", "z"] })) {
    await pick(tab, ...contents.map((content, at) => plain(`${name}-${at}.txt`, content)));
    await tab.say(name);
    await tab.say(`after ${name}`);
    await expect(tab.message(`after ${name}`)).toBeVisible();
  }
  await expect.poll(() => log(vic, conversation, head)).toEqual(["after large"]);
  release();
  await expect.poll(() => log(vic, conversation, head)).toHaveLength(4);
  const others = (await log(vic, conversation, head)).filter((line) => line !== "large+file");
  expect(others).toEqual(["after large", "small+file+file+file", "after small"]);
});

test("the chat queues an edit, a reaction, a file and a deletion offline, and sends them after a reload", async ({
  cluster,
  device,
  newBrowser,
}) => {
  const [wire, pia, conversation] = [await Wire.open(cluster), await device("pia", { encryption: false }), "cabin"];
  await pia.create({ conversation, kind: GROUP, participants: ["oli"] });
  const tab = await Tab.open(await newBrowser(), `${wire.url}/chat/#token=${await cluster.token("oli")}`);
  await tab.page.addInitScript("delete window.WebTransport");
  for (const words of ["tpyo", "doomed"]) await tab.say(words);
  await expect(tab.page.getByRole("img", { name: /^(Sent|Delivered)$/ })).toHaveCount(2);
  const { head } = await pia.show({ conversation });
  await tab.page.context().setOffline(true);
  wire.cut(true);
  await expect(tab.connection).toContainText("offline");
  await tab.act("tpyo", "Edit");
  await tab.say("typo");
  await tab.act("typo", "👍");
  await pick(tab, plain("list.txt", "wood, tea"));
  await tab.say("the list");
  await expect(tab.message("the list").getByRole("button", { name: "Discard" })).toBeVisible();
  await tab.say("after teh list");
  await tab.box.press("ArrowUp");
  await expect(tab.box).toHaveValue("after teh list");
  await tab.say("after the list");
  await expect(tab.message("after the list").getByRole("button", { name: "Edit" })).toBeVisible();
  await tab.act("doomed", "Delete");
  await tab.button("Delete for everybody").click();
  await expect(tab.message("typo")).toContainText("👍 1");
  await expect(tab.page.getByRole("img", { name: "Waiting to be sent" })).toHaveCount(4);

  const context = tab.page.context();
  await tab.page.close();
  await context.setOffline(false);
  wire.cut(false);
  const next = await Tab.open(context, `${wire.url}/chat/`);
  await expect
    .poll(() => log(pia, conversation, head))
    .toEqual(["EDIT", "REACTION_ADDED", "the list+file", "after the list", "EDIT", "DELETED"]);
  await expect(next.message("the list").getByRole("link")).toHaveText(/list.txt/);
});
