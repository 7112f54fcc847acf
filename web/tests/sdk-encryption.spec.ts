// End-to-end encryption in the TypeScript SDK: beside a Rust device and `ts-mls`, in several tabs, and with failures.

import { copyFileSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, type Page } from "@playwright/test";
import Socket from "ws";
import { Driver } from "../../clients/web/src/gen/stentor/device/v1/device_pb.js";
import * as sdk from "../../clients/web/src/node.js";
import { numbered } from "./support/chat.js";
import type { Cluster } from "./support/cluster.js";
import { ROOT } from "./support/docs.js";
import { openPage, setPolicy, test, textsIn, textsOf } from "./support/encrypted.js";
import { downloaded, drawn, pick, plain } from "./support/media.js";
import { found, Tap } from "./support/tap.js";
import { Peer } from "./support/ts-mls.js";

function create(client: sdk.Client, conversation: string, participants: string[], encrypted = true): Promise<unknown> {
  return client.create({ kind: sdk.ConversationKind.GROUP, conversation, participants, encrypted });
}

test.use({ size: { gateways: 2 } });

// It comes first, while the app has no policy.
test("sends that meet the switch to encryption arrive once and in order", async ({ cluster, device }) => {
  // It follows no conversation, so only the refusals of its sends tell it of the switch.
  const unaware = await device("unaware", { onlySubscribed: true });
  await setPolicy(cluster, "allow");
  const owner = await device("owner");
  await create(owner, "switched", ["unaware"], false);
  await unaware.send("switched", "plain");
  // The policy has ended its first connection.
  await expect.poll(() => unaware.status).toMatchObject({ state: "online", encryption: sdk.EncryptionMode.ALLOW });
  await owner.enableEncryption({ conversation: "switched" });
  const texts = numbered("text", 20);
  await Promise.all(texts.map((text) => unaware.send("switched", text)));
  expect(await textsOf(owner, "switched")).toEqual(["plain", ...texts]);
});

/** What each side writes: a text, its edit, and the name and the content of a file. */
function wordsOf(side: string, conversation: string): [string, string, string, string] {
  return ["text", "edit", "name", "content"].map((what) => `${conversation}x${what}x${side}`) as never;
}

async function exchange(cluster: Cluster, tap: Tap, page: Page, conversation: string): Promise<void> {
  const rust = (...words: string[]): Promise<string> => cluster.run(...words, "--user=rust", `--server=${tap.address}`);
  const [ours, theirs] = [wordsOf("browser", conversation), wordsOf("rust", conversation)];
  const seq = await page.evaluate(
    async ([conversation, [text, edit, name, content]]) => {
      const [kind, encrypted] = [stentor.ConversationKind.GROUP, conversation === "secret"];
      await client.create({ kind, conversation, participants: ["rust"], encrypted });
      const { id } = await stentor.uploadFile(client, conversation, new File([content.repeat(9_000)], name));
      const { seq } = await client.send(conversation, { text, files: [id] });
      await client.edit({ conversation, seq, text: edit });
      await client.setView({ conversation, draft: `${conversation}xdraft` });
      return seq;
    },
    [conversation, ours] as const,
  );
  expect(await rust("history", conversation)).toContain(ours[1]);
  await rust("file", "get", conversation, String(seq), `--output=${cluster.dir}`);
  expect(readFileSync(join(cluster.dir, ours[2]), "utf8")).toBe(ours[3].repeat(9_000));

  writeFileSync(join(cluster.dir, theirs[2]), theirs[3].repeat(9_000));
  await rust("send", conversation, theirs[0], `--file=${join(cluster.dir, theirs[2])}`);
  await expect.poll(() => textsIn(page, conversation)).toEqual([ours[1], theirs[0]]);
  const received = await page.evaluate(async (conversation) => {
    const { seq, files } = (await client.history({ conversation, messagesOnly: true })).events.at(-1) as sdk.Event;
    const [file] = (await client.getFiles({ conversation, ids: files.map(({ id }) => id) })).files as [sdk.FileInfo];
    return { seq, name: file.name, content: await (await stentor.downloadFile(client, conversation, file.id)).text() };
  }, conversation);
  expect([received.name, received.content]).toEqual([theirs[2], theirs[3].repeat(9_000)]);
  await rust("message", "edit", conversation, String(received.seq), theirs[1]);
  await expect.poll(() => textsIn(page, conversation)).toEqual([ours[1], theirs[1]]);
}

test("a picture loses its location and a plain file does not, with and without encryption", async ({
  cluster,
  device,
}) => {
  type Case = Record<"name" | "file" | "sent", string>;
  const cases: Case[] = JSON.parse(readFileSync(join(ROOT, "clients/location-cases.json"), "utf8"));
  const [heic, png] = ["HEIC", "PNG"].map((it) => cases.find(({ name }) => name.startsWith(it))) as [Case, Case];
  const photo = new File([Buffer.from(heic.file, "hex")], "cat.heic", { type: "image/heic" });
  const thumbnail = new Blob([Buffer.from(png.file, "hex")]);
  await setPolicy(cluster, "allow");
  const sender = await device("photographer");
  for (const album of ["plain-album", "encrypted-album"]) {
    await create(sender, album, [], album === "encrypted-album");
    const sent = async (options: sdk.UploadOptions): Promise<unknown> => {
      const { id, name, kind } = await sdk.uploadFile(sender, album, photo, options);
      await sender.send(album, { files: [id] });
      return [name, kind, Buffer.from(await (await sdk.downloadFile(sender, album, id)).arrayBuffer()).toString("hex")];
    };
    const { PICTURE, UNSPECIFIED } = sdk.FileKind;
    expect(await sent({ thumbnail })).toEqual(["cat.heic", PICTURE, heic.sent]);
    expect(await sent({})).toEqual(["cat.heic", UNSPECIFIED, heic.sent]);
    expect(await sent({ thumbnail, kind: UNSPECIFIED })).toEqual(["cat.heic", UNSPECIFIED, heic.file]);
  }
});

function bytesBelow(folder: string): Buffer {
  const paths = readdirSync(folder, { recursive: true, encoding: "utf8" }).map((name) => join(folder, name));
  return Buffer.concat(paths.flatMap((path) => (statSync(path).isFile() ? readFileSync(path) : [])));
}

test("a browser and a Rust device exchange text, edits and files, and the server sees none", async ({
  cluster,
  device,
  newBrowser,
}) => {
  await setPolicy(cluster, "allow");
  const tap = await Tap.open(cluster);
  try {
    await cluster.run("encryption", "status", "--user=rust");
    const page = await openPage(await newBrowser(), tap.url, await cluster.token("browser"));
    for (const conversation of ["secret", "open"]) await exchange(cluster, tap, page, conversation);
    const all = (of: string): string[] => [...wordsOf("browser", of), ...wordsOf("rust", of), `${of}xdraft`];
    const words = [...all("secret"), ...all("open")];
    // The Rust device names its files in compressed HTTP/2 headers. The export has those names.
    expect(found(tap.bytes, words)).toEqual(all("open").filter((word) => word !== "openxnamexrust"));

    const folder = join(cluster.dir, "export");
    mkdirSync(folder);
    await cluster.run("admin", "export", "--conversation=secret", "--conversation=open", join(folder, "chats.jsonl"));
    expect(found(bytesBelow(folder), words)).toEqual(all("open").filter((word) => !word.endsWith("draft")));

    // The index follows the log, and the plain words came last.
    const server = await device("browser", { encryption: false });
    const isIndexed = async (query: string): Promise<boolean> => (await server.search({ query })).hits.length > 0;
    for (const side of ["browser", "rust"]) await expect.poll(() => isIndexed(wordsOf(side, "open")[1])).toBe(true);
    for (const word of all("secret")) expect(await isIndexed(word), word).toBe(false);
  } finally {
    tap.close();
  }
});

test("ts-mls and openmls take part in one group", async ({ cluster, device }) => {
  await setPolicy(cluster, "allow");
  const [ann, cy] = [await device("ann"), await device("cy")];
  const peer = await Peer.publish(await device("peer", { encryption: false }), "mixed");
  await create(ann, "mixed", ["peer"]);
  await ann.send("mixed", "from openmls");
  await peer.say("from ts-mls");
  await peer.commit();
  await ann.send("mixed", "after its key update");
  await ann.addParticipant({ conversation: "mixed", user: "cy" });
  await peer.commit("cy");
  await cy.send("mixed", "by its Welcome");
  const { members } = await sdk.keysOf(cy).listMembers({ conversation: "mixed" });
  expect(members.map(({ user, warning }) => [user, warning])).toEqual(["ann", "cy", "peer"].map((user) => [user, 0]));
  await ann.removeParticipant({ conversation: "mixed", user: "cy" });
  await ann.send("mixed", "after a removal");
  await peer.follow();
  await peer.post(new TextEncoder().encode("no MLS"));
  await peer.say("meant as a reply", 1n);
  await peer.say("after bad messages");
  const [first, later] = ["from openmls", ["after its key update", "by its Welcome", "after a removal"]];
  expect(peer.texts).toEqual([first, ...later]);
  expect(await textsOf(ann, "mixed")).toEqual([
    first,
    "from ts-mls",
    ...later,
    "INVALID",
    "FORGED",
    "after bad messages",
  ]);
  const { epoch, key } = await ann.call(Driver.method.getCallKey, { conversation: "mixed", call: 7n });
  // One group from its start, without a reset.
  expect((await ann.call(sdk.Encryption.method.getGroup, { conversation: "mixed" })).groupEpoch).toBe(1n);
  expect([epoch, [...key]]).toEqual([4n, [...(await peer.callKey(7n))]]);
});

test("tabs share the keys, and the next one continues when the first closes", async ({
  cluster,
  device,
  newBrowser,
}) => {
  await setPolicy(cluster, "allow");
  const [context, token, friend] = [await newBrowser(), await cluster.token("tabs"), await device("friend")];
  const first = await openPage(context, cluster.url(), token);
  const second = await openPage(context, cluster.url(), token);
  await second.evaluate(() => {
    const heard: unknown[] = Reflect.set(globalThis, "heard", []) ? Reflect.get(globalThis, "heard") : [];
    client.on("encryption", ({ notice }) => notice.case === "newEpoch" && heard.push(notice.value));
    client.on("message", ({ content }) => heard.push(content.value));
  });
  await create(friend, "shared", ["tabs"]);
  await friend.send("shared", "hello");
  await expect.poll(() => second.evaluate("heard")).toEqual(["shared", "hello"]);
  const texts = numbered("tab", 20);
  const sent = second.evaluate((texts) => Promise.all(texts.map((text) => client.send("shared", text))), texts);
  await second.waitForFunction(() => Reflect.get(globalThis, "heard").length > 4);
  await first.close();
  await sent;
  expect(await textsOf(friend, "shared")).toEqual(["hello", ...texts]);
  expect(await textsIn(second, "shared")).toEqual(["hello", ...texts]);
  const databases = async (): Promise<boolean> =>
    (await indexedDB.databases()).some(({ name }) => name?.endsWith("/encryption"));
  expect(await second.evaluate(databases)).toBe(true);
  await second.evaluate(() => client.signOut());
  expect(await second.evaluate(databases)).toBe(false);
});

test("without its module or its store, a device sends no plain text, and then recovers", async ({
  cluster,
  device,
}) => {
  await setPolicy(cluster, "allow");
  const [tap, reader, module] = [await Tap.open(cluster), await device("reader"), join(cluster.dir, "late.wasm")];
  await Promise.all([create(reader, "guarded", ["unlucky"]), create(reader, "usual", ["unlucky"], false)]);
  const files = new sdk.FileRowStore(join(cluster.dir, "unlucky"));
  let failures = 0;
  const open = async (name: string): Promise<sdk.Rows> => {
    const rows = await files.open(name);
    const write = rows.write.bind(rows);
    return Object.assign(rows, {
      write: (changes: sdk.RowChange[]) => (failures-- > 0 ? Promise.reject(new Error("full")) : write(changes)),
    });
  };
  const options = { url: tap.url, encryption: { store: { open, erase: files.erase }, module: pathToFileURL(module) } };
  try {
    const unlucky = await device("unlucky", options);
    const errors: string[] = [];
    unlucky.on("error", ({ reason }) => errors.push(reason));
    const waiting = unlucky.send("guarded", "waitingxword");
    const searched = unlucky.search({ conversation: "guarded", query: "searchedxword" });
    await unlucky.send("usual", "usualxword");
    expect(unlucky.pending.map(({ text }) => text)).toEqual(["waitingxword"]);
    copyFileSync(join(ROOT, "clients/web/wasm/stentor-mls.wasm"), module);
    await Promise.all([waiting, searched]);
    failures = 1;
    await unlucky.send("guarded", "storedxword");
    expect(errors).toContain("STORAGE");
    expect(found(tap.bytes, ["waitingxword", "searchedxword", "usualxword", "storedxword"])).toEqual(["usualxword"]);
    await unlucky.close();
    await reader.send("guarded", "while it was off");
    const texts = ["waitingxword", "storedxword", "while it was off"];
    expect(await textsOf(reader, "guarded")).toEqual(texts);
    expect(await textsOf(await device("unlucky", options), "guarded")).toEqual(texts);
  } finally {
    tap.close();
  }
});

test("sends and a timeline survive cut connections, and an approved device reloads", async ({ cluster, device }) => {
  await setPolicy(cluster, "allow");
  const [tap, kim] = [await Tap.open(cluster), await device("kim")];
  try {
    const lou = await device("lou", {
      url: tap.url,
      // Also for the gateways that it learns of.
      webSocket: (url) => new Socket(tap.url.replace("http", "ws") + new URL(url).pathname) as never,
    });
    await create(lou, "shaky", ["kim"]);
    const timeline = new sdk.Timeline(kim, "shaky");
    const shown = ({ events }: sdk.Timeline): unknown[] =>
      events.flatMap((event) =>
        sdk.isMessage(event)
          ? (sdk.whyUndecryptable(event) ?? event.content.value)
          : event.relation === sdk.Relation.COMMIT
            ? "commit"
            : [],
      );
    // Each cut comes when the next send is on its way.
    let [answers, cuts] = [0, 0];
    lou.on("answered", () => ++answers % 4 === 0 && tap.cutAfterNextBytes());
    lou.on("status", ({ state }) => (cuts += Number(state === "offline")));
    const texts = numbered("shaky", 15);
    await Promise.all(texts.map((text) => lou.send("shaky", text)));
    expect(cuts).toBeGreaterThanOrEqual(3);
    await expect.poll(() => shown(timeline)).toEqual(texts);
    expect(await textsOf(lou, "shaky")).toEqual(texts);

    const second = await device("kim", { device: "second" });
    const later = new sdk.Timeline(second, "shaky");
    await expect.poll(() => shown(later)).toEqual(texts.map(() => "NOT_APPROVED"));
    await expect(second.send("shaky", "early")).rejects.toMatchObject({ reason: "DEVICE_NOT_APPROVED" });
    await sdk.keysOf(kim).approve({ code: (await sdk.keysOf(second).getStatus()).approvalCode });
    await expect.poll(() => shown(later)).toEqual(texts);
    for (const open of [timeline, later]) open.close();
  } finally {
    tap.close();
  }
});

test("a clock that is a year ahead erases no message early", async ({ cluster, device, newBrowser }) => {
  await setPolicy(cluster, "allow");
  const [context, sender] = [await newBrowser(), await device("punctual")];
  await context.addInitScript("{ const { now } = Date; Date.now = () => now() + 365 * 86_400_000; }");
  const page = await openPage(context, cluster.url(), await cluster.token("ahead"));
  await create(sender, "timed", ["ahead"]);
  await sender.send("timed", { text: "for an hour", vanishAfterMs: 3_600_000n });
  await expect.poll(() => textsIn(page, "timed")).toEqual(["for an hour"]);
});

test("the chat shows, saves and forwards encrypted files", async ({ cluster, device, visit }) => {
  await setPolicy(cluster, "allow");
  const bea = await device("bea");
  const direct = await bea.direct("al", { encrypted: true });
  const al = await visit("al", { more: "with=bea" });
  const photo = await drawn(al.page, "tower.jpg", 1200, 800);
  await pick(al, photo, plain("page.html", "<script>alert(1)</script>", "text/html"));
  await al.say("two files");
  // The viewer of a send that still waits closes when its message takes its place.
  await expect(al.page.locator("article[data-seq]", { hasText: "two files" })).toBeVisible();
  const width = (image: HTMLImageElement): unknown => image.src.startsWith("blob:") && image.naturalWidth;
  await expect.poll(() => al.button("Photo: tower.jpg").locator("img").last().evaluate(width)).toBe(800);
  const saved = await downloaded(al.page, al.page.getByRole("link", { name: /page\.html/ }));
  expect([saved.name, String(saved.bytes)]).toEqual(["page.html", "<script>alert(1)</script>"]);
  await al.button("Photo: tower.jpg").click();
  await expect.poll(() => al.page.getByRole("img", { name: "tower.jpg", exact: true }).evaluate(width)).toBe(1200);

  const last = async (conversation: string): Promise<sdk.Event> =>
    (await bea.history({ conversation, messagesOnly: true })).events.at(-1) as sdk.Event;
  const [picture, page] = (await last(direct)).files as [sdk.Attachment, sdk.Attachment];
  expect([picture.kind, picture.width, picture.height]).toEqual([sdk.FileKind.PICTURE, 1200, 800]);
  expect((await sdk.downloadFile(bea, direct, page.id)).type).toBe("application/octet-stream");
  // Between encrypted conversations, into a plain one, and out of it.
  let from = direct;
  for (const [to, encrypted] of [
    ["copy", true],
    ["bare", false],
    ["again", true],
  ] as const) {
    await create(bea, to, [], encrypted);
    await bea.send(to, await sdk.forwarded(bea, await last(from), from, to));
    const [{ id }] = (await last(to)).files as [sdk.Attachment];
    expect(!!(await bea.getFiles({ conversation: to, ids: [id] })).files[0]?.key).toBe(encrypted);
    const content = Buffer.from(await (await sdk.downloadFile(bea, to, id)).arrayBuffer());
    expect(content.subarray(-2).toString("hex"), "the end of a JPEG").toBe("ffd9");
    from = to;
  }
});

test("an app that requires encryption gets it without the option at creation", async ({ cluster, device }) => {
  await setPolicy(cluster, "require");
  const [ida, jo] = [await device("ida"), await device("jo")];
  const conversation = await ida.direct("jo");
  const signals: string[] = [];
  jo.on("signal", ({ contentType, body }) => signals.push(`${contentType} ${Buffer.from(body)}`));
  const heard = new Promise((resolve) => jo.on("message", ({ content }) => resolve(content.value)));
  await ida.send(conversation, "hello");
  expect([await heard, (await jo.show({ conversation })).encrypted]).toEqual(["hello", true]);

  // A device without the option can send a plain signal, which the others drop.
  const old = await device("ida", { device: "old", encryption: false });
  await expect(old.send(conversation, "plain")).rejects.toMatchObject({ reason: "ENCRYPTION_REQUIRED" });
  old.signal(conversation, "text/plain", Buffer.from("plain"));
  old.typing(conversation);
  await expect.poll(() => signals).toEqual([`${sdk.TYPING} `]);
  ida.signal(conversation, "text/plain", Buffer.from("sealed"));
  await expect.poll(() => signals).toEqual([`${sdk.TYPING} `, "text/plain sealed"]);
});
