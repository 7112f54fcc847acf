// Webhooks from the command line and the console to receivers on loopback. The scenarios share a cluster and run concurrently.

import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "@playwright/test";
import { test } from "./support/chat.js";
import { Cluster } from "./support/cluster.js";
import { expectAccessible, screenshot, WIDE } from "./support/pages.js";
import { Receiver, verifies } from "./support/receiver.js";

let cluster: Cluster;
const receivers: Receiver[] = [];

test.beforeAll(async () => {
  cluster = await Cluster.up({ brokers: 1, gateways: 2, shards: 2 });
});
test.afterAll(async () => {
  for (const receiver of receivers) receiver.stop();
  await cluster.down();
});

const until = <T>(value: () => T | Promise<T>) => expect.poll(value, { intervals: [100] });
const admin = (...words: string[]) => cluster.run("admin", "webhook", ...words);
const create = (id: string) => cluster.run("conversation", "create", `--id=${id}`, "--user=ann", "--participant=bob");

async function rows(...words: string[]) {
  return (await admin(...words, "--json")).split("\n").flatMap((line) => (line ? [JSON.parse(line)] : []));
}

async function listed(id: string) {
  return (await rows("list")).find((webhook) => webhook.id === id);
}

async function add(...options: string[]): Promise<{ id: string; secret: string; receiver: Receiver }> {
  const receiver = await Receiver.start();
  receivers.push(receiver);
  return { ...(await rows("add", receiver.url, ...options))[0], receiver };
}

/** Also shows that a receiver that never answers delays nobody. */
async function orderFiltersAndRotation(): Promise<void> {
  const [{ id, secret, receiver }, bare, silent] = await Promise.all([
    add("--prefix=order"),
    add("--prefix=order", "--type=message.*", "--kind=group", "--text=off"),
    add("--prefix=order", "--timeout=30s"),
  ]);
  silent.receiver.respond = () => [0];
  await create("order");
  const lines = Array.from({ length: 50 }, (_, n) => `三 "${n}"`);
  await cluster.send("ann", "order", lines);
  await until(() => receiver.texts("order")).toEqual(lines);
  const types = new Set(receiver.requests.map(({ type }) => type));
  expect([...types]).toEqual(["conversation.created", "participant.added", "message.created"]);
  expect(receiver.requests.every((it) => verifies(secret, it) && it.headers["webhook-id"] === it.data.id)).toBe(true);
  await until(() => bare.receiver.accepted().length).toBe(50);
  expect(bare.receiver.requests.filter((it) => it.body.includes("三") || verifies(secret, it))).toEqual([]);
  expect(new Set(silent.receiver.requests.map(({ data }) => data.fromSeq))).toEqual(new Set(["1"]));
  await admin("remove", silent.id);

  const signers = (secrets: string[]) => async () => {
    await cluster.send("ann", "order", ["which keys?"]);
    return secrets.map((key) => receiver.requests.slice(-1).every((last) => verifies(key, last)));
  };
  const second = await admin("rotate", id);
  await until(signers([secret, second])).toEqual([true, true]);
  const third = await admin("rotate", id, "--overlap=0s");
  await until(signers([secret, second, third])).toEqual([false, false, true]);
  expect(await admin("list", "--json")).not.toContain(third.slice(6));
}

async function retriesWithoutDeletedText(): Promise<void> {
  const { id, receiver } = await add("--prefix=retry", "--type=message.*");
  receiver.respond = ({ data }) => (data.conversation === "retry" ? [503, { "retry-after": "3000" }] : [200]);
  await Promise.all([create("retry"), create("retry-other")]);
  await cluster.send("ann", "retry", ["regret", "second"]);
  await until(() => receiver.requests.length).toBeGreaterThan(0);
  await cluster.send("ann", "retry-other", ["goes on"]);
  await until(() => receiver.texts("retry-other")).toEqual(["goes on"]);
  const first = receiver.requests[0]?.data;
  await cluster.run("message", "delete", "retry", first?.fromSeq ?? "", "--user=ann");
  await until(async () => (await listed(id)).status).toMatchObject({
    failing_conversations: 1,
    last_error: "HTTP status 503",
  });
  expect(receiver.requests.filter(({ status }) => status === 503)).toHaveLength(1);

  receiver.respond = () => [200];
  await admin("test", id);
  const got = () => receiver.accepted("retry").map(({ type, data }) => data.event?.text ?? type);
  await until(got).toEqual(["message.created", "second", "message.deleted"]);
  expect(receiver.accepted("retry")[0]?.data).toMatchObject({ id: first?.id, event: { deleted: true } });
}

async function deadLetters(): Promise<void> {
  const { id, receiver } = await add("--prefix=dead", "--type=message.created,history.*", "--retry-for=1s");
  receiver.respond = ({ data }) => [data.event?.text?.startsWith("poison") ? 302 : 200, { location: "/other" }];
  await create("dead");
  await cluster.send("ann", "dead", ["poison 1", "poison 2", "fine", "poison 3"]);
  await until(async () => (await rows("dead-letters", id)).at(-1)?.to_seq).toBe(6);
  expect(receiver.texts("dead")).toEqual(["fine"]);
  receiver.respond = () => [200];
  await admin("drop", id, (await rows("dead-letters", id)).at(-1).id);
  await admin("replay", id, "--all");
  await until(() => receiver.texts("dead")).toEqual(["fine", "poison 1", "poison 2"]);
  expect(await rows("dead-letters", id)).toEqual([]);
  await cluster.run("conversation", "delete", "dead", "--user=ann");
  await until(() => receiver.accepted("dead").at(-1)?.type).toBe("history.expired");
}

async function batchesAndRefusedEvents(): Promise<void> {
  const options = ["--prefix=batch", "--type=message.created", "--max-batch=20"];
  const [{ id, secret, receiver }, strict] = await Promise.all([add(...options), add(...options, "--strict-order=on")]);
  receiver.respond = ({ data }) => [data.events?.some((it) => it.data.event?.text === "line 7") ? 413 : 200];
  strict.receiver.respond = receiver.respond;
  await create("batch");
  const lines = Array.from({ length: 60 }, (_, n) => `line ${n}`);
  await cluster.send("ann", "batch", lines);
  await until(() => receiver.batchedTexts()).toEqual(lines.filter((line) => line !== "line 7"));
  await until(async () => (await listed(id)).status).toMatchObject({ deferred: 1, failing_conversations: 0 });
  await until(() => strict.receiver.batchedTexts()).toEqual(lines.slice(0, 7));
  const largest = Math.max(...receiver.requests.map(({ data }) => data.events?.length ?? 0));
  expect(largest > 1 && largest <= 20, `${largest} events in a batch`).toBe(true);
  expect(receiver.requests.every((it) => verifies(secret, it) && it.type === "webhook.batch")).toBe(true);

  receiver.respond = () => [200];
  await admin("test", id);
  await until(() => receiver.batchedTexts().at(-1)).toBe("line 7");
}

async function gone(): Promise<void> {
  const { id, receiver } = await add("--prefix=gone", "--type=message.created");
  receiver.respond = () => [410];
  await create("gone");
  await cluster.send("ann", "gone", ["one", "two"]);
  await until(async () => (await listed(id)).state).toBe("disabled");
  expect(receiver.requests).toHaveLength(1);
  receiver.respond = () => [201];
  await admin("update", id, "--resume");
  await until(() => receiver.texts("gone")).toEqual(["one", "two"]);
  expect((await listed(id)).state).toBe("active");
}

async function presence(): Promise<void> {
  const { secret, receiver } = await add("--prefix=eve", "--type=presence.*,message.created");
  await cluster.run("conversation", "create", "--id=eve", "--user=ann", "--participant=eve");
  // The conversation has the user's id, and so the same shard: a delivery shows that its worker runs the webhook.
  await cluster.send("ann", "eve", ["ready"]);
  await until(() => receiver.texts("eve")).toEqual(["ready"]);
  const devices = [1, 2].map(() =>
    cluster.run("tail", "eve", "--user=eve", "--after-seq=3", "--count=1", "--timeout=60"),
  );
  const changes = () => receiver.requests.filter(({ data }) => data.user === "eve").map(({ type }) => type);
  await until(changes).toEqual(["presence.online"]);
  await cluster.send("ann", "eve", ["bye"]);
  await Promise.all(devices);
  await until(changes).toEqual(["presence.online", "presence.offline"]);
  expect(receiver.requests.every((request) => verifies(secret, request))).toBe(true);
}

async function refusals(): Promise<void> {
  const receiver = await Receiver.start();
  receivers.push(receiver);
  await expect(admin("add", receiver.url.replace("http", "ftp"))).rejects.toThrow("`url`");
  await expect(admin("add", receiver.url, "--type=message.made")).rejects.toThrow("`filter.types`");
  await expect(admin("test", "wh_0")).rejects.toThrow("no webhook");
}

/** Outside development, loopback is a private address like any other. */
async function privateAddresses(): Promise<void> {
  const [own, receiver] = await Promise.all([Cluster.up({ brokers: 1, shards: 1 }), Receiver.start()]);
  receivers.push(receiver);
  const webhook = (...words: string[]) => own.run("admin", "webhook", ...words, "--json");
  const allow = '\n[outbound]\nallow = ["127.0.0.1/32"]\n';
  async function restart(edit: (config: string) => string, isNew = false): Promise<void> {
    await own.run("cluster", "down");
    for (const { name, data_dir } of own.file.nodes) {
      const file = join(own.dir, "config", `${name}.toml`);
      writeFileSync(file, edit(readFileSync(file, "utf8")));
      if (isNew && data_dir) rmSync(data_dir, { recursive: true });
    }
    await own.run("cluster", "up");
  }
  try {
    await restart((config) => config.replace(/^dev(elopment)? = true$/gm, "") + allow, true);
    const { id } = JSON.parse(await webhook("add", receiver.url));
    await webhook("test", id);
    await restart((config) => config.replace(allow, ""));
    await expect(webhook("add", receiver.url)).rejects.toThrow("ADDRESS_DENIED");
    await expect(webhook("update", id, `--url=${receiver.url}other`)).rejects.toThrow("ADDRESS_DENIED");
    await expect(webhook("test", id)).rejects.toThrow("private address");
    await own.run("conversation", "create", "--id=tea", "--user=ann");
    await until(() => webhook("list")).toContain("private address");
    expect(receiver.requests.map(({ type }) => type)).toEqual(["webhook.test"]);
  } finally {
    await own.down();
  }
}

test("events arrive signed and in order, through failures", async () => {
  const scenarios = [
    orderFiltersAndRotation,
    retriesWithoutDeletedText,
    deadLetters,
    batchesAndRefusedEvents,
    gone,
    presence,
    refusals,
    privateAddresses,
  ];
  await Promise.all(scenarios.map((scenario) => test.step(scenario.name, scenario)));
});

test("the console adds, tests, pauses and removes a webhook", async ({ page }) => {
  const receiver = await Receiver.start();
  receivers.push(receiver);
  const outcome = page.getByRole("status", { name: "Outcome" });
  const card = page.getByRole("region", { name: "Shop" });
  const confirm = (name: string) => page.getByRole("dialog").getByRole("button", { name, exact: true }).click();
  await page.setViewportSize(WIDE);
  await page.goto(`${cluster.url()}/console/#token=${cluster.file.admin_token}`);
  await page.getByRole("link", { name: "Webhooks" }).click();
  await page.getByRole("button", { name: "New webhook" }).click();
  await page.getByLabel("URL").fill(receiver.url.replace("//", "//shop:hidden@"));
  await page.getByLabel("Description").fill("Shop");
  await screenshot(page, "console-new-webhook");
  await expectAccessible(page);
  await confirm("Save");
  await expect(outcome).toContainText("whsec_");
  const secret = /whsec_[\w+/=]{44}/.exec(await outcome.innerText())?.[0] ?? "";
  await expect(card).toContainText("shop:***@");
  await card.getByRole("button", { name: "Edit" }).click();
  await confirm("Save");
  await card.getByRole("button", { name: "Test" }).click();
  await confirm("Send");
  await expect(outcome).toContainText("HTTP status 204");
  const tests = receiver.requests.filter(({ type }) => type === "webhook.test");
  expect(tests.map((it) => [verifies(secret, it), it.headers.authorization])).toEqual([
    [true, `Basic ${btoa("shop:hidden")}`],
  ]);
  await card.getByRole("button", { name: "Pause" }).click();
  await confirm("Pause");
  await expect(card).toContainText("paused");
  await screenshot(page, "console-webhooks");
  await expectAccessible(page);
  await card.getByRole("link", { name: "0 dead letters" }).click();
  await expect(page.getByText("No dead letters.")).toBeVisible();
  await page.goBack();
  await card.getByRole("button", { name: "Remove" }).click();
  await confirm("Remove");
  await expect(outcome).toContainText("removed");
  await expect(page.getByText("Loading…")).toHaveCount(0);
  await expect(card).toHaveCount(0);
});
