// Payments: the example shop in the chat, and callbacks that `standardwebhooks` signs.

import { randomUUID } from "node:crypto";
import { expect } from "@playwright/test";
import { Webhook } from "standardwebhooks";
import { BotWorld, type Caller, until } from "./support/bot-world.js";
import { checkResults, telegram } from "./support/telegram/bots.js";
import { test } from "./support/users.js";

const scopes = ["BOT_SCOPE_SEND", "BOT_SCOPE_RECEIVE", "BOT_SCOPE_PAYMENTS"];

let world: BotWorld;
test.beforeEach(({ cluster }) => {
  world = new BotWorld(cluster);
});
test.afterEach(() => world.stop());

function invoice(conversation: string, more: object = {}): object {
  const body = JSON.stringify({ title: "Tea", currency: "EUR", prices: [{ label: "Tin", amount: 900 }], ...more });
  return { conversation, contentType: "application/vnd.stentor.invoice+json", body: btoa(body) };
}

/** Sets a provider whose page nobody opens. Its function posts a callback, and returns the response or the reason. */
async function provider() {
  await world.cluster.run("admin", "payments", "remove");
  const secret = await world.cluster.run("admin", "payments", "set", "https://pay.example.com/");
  const { callbackPath } = await world.admin("Admin/GetPaymentProvider");
  const report = async (signed: object, { sent = signed, key = secret, at = new Date(), path = callbackPath } = {}) => {
    const id = randomUUID();
    const headers = {
      "webhook-id": id,
      "webhook-timestamp": String(Math.floor(at.getTime() / 1000)),
      "webhook-signature": new Webhook(key).sign(id, at, JSON.stringify(signed)),
    };
    const response = await fetch(world.cluster.url() + path, { method: "POST", headers, body: JSON.stringify(sent) });
    const body = await response.text();
    return response.headers.get("stentor-reason") ?? body;
  };
  await until(() => report({})).toBe("MALFORMED");
  return report;
}

async function begin(user: Caller, conversation: string, seq: string) {
  const { payment, url } = await user("Payments/Checkout", { conversation, seq });
  const token = new URL(url).searchParams.get("checkout") ?? "";
  const { amount, currency } = JSON.parse(Buffer.from(token.split(".")[1] ?? "", "base64url").toString());
  return { type: "payment.paid", conversation, payment: payment.id, amount, currency, charge: randomUUID() };
}

async function paymentEvents(reader: Caller, conversation: string): Promise<string[]> {
  const { events } = await reader("Messages/History", { conversation });
  const changes = events.filter((event: { card?: object }) => event.card);
  return changes.map(({ subject, card }: { subject: string; card: { status: string } }) => `${subject} ${card.status}`);
}

const [FIRST, REPEAT] = ['{"repeat":false}', '{"repeat":true}'];

test("a forged, altered or repeated callback changes nothing", async () => {
  const [report, ann, bob, shop] = await Promise.all([
    provider(),
    world.user("ann"),
    world.user("bob"),
    world.bot("seller", { scopes }),
  ]);
  await world.group(bob, "market", "ann", "seller");
  const { seq } = await shop.call("Messages/Send", invoice("market", { payload: "order-1" }));
  const [paid, late] = [await begin(ann, "market", seq), await begin(bob, "market", seq)];
  expect(paid).toMatchObject({ amount: 900, currency: "EUR", payment: (await begin(ann, "market", seq)).payment });
  const refund = { ...paid, type: "payment.refunded" };

  for (const how of [
    { key: `whsec_${btoa("another secret of the right size")}` },
    { sent: { ...paid, payment: late.payment } },
    { at: new Date(Date.now() - 600_000) },
    { path: "/payments/other" },
  ]) {
    expect(await report(paid, how)).toBe("UNAUTHENTICATED");
  }
  for (const wrong of [{ ...paid, amount: 1 }, { ...paid, currency: "JPY" }, refund]) {
    expect(await report(wrong)).toBe("PAYMENT_MISMATCH");
  }
  expect(await report({ ...paid, conversation: "elsewhere" })).toBe("UNKNOWN_PAYMENT");
  expect(await paymentEvents(world.admin, "market")).toEqual([]);

  const responses = await Promise.all(Array.from({ length: 8 }, () => report(paid)));
  expect(responses.sort()).toEqual([FIRST, ...Array(7).fill(REPEAT)]);
  expect([await report(late), await report({ ...paid, charge: "second" })]).toEqual(["ALREADY_PAID", "ALREADY_PAID"]);
  await shop.call("Messages/Delete", { conversation: "market", seq });
  expect([await report(refund), await report(refund), await report(paid)]).toEqual([FIRST, REPEAT, REPEAT]);

  const both = ["ann PAYMENT_STATUS_PAID", "ann PAYMENT_STATUS_REFUNDED"];
  const seen = await Promise.all([ann, world.admin, bob].map((reader) => paymentEvents(reader, "market")));
  expect(seen).toEqual([both, both, []]);
  const list = (caller: Caller) => caller("Payments/List", { conversation: "market", seq });
  expect(await list(bob)).toMatchObject({ closed: true, payments: [{ payer: "bob", status: "PAYMENT_STATUS_OPEN" }] });
  expect((await list(shop.call)).payments).toHaveLength(2);
  const updates = async () => (await shop.call("Bots/GetUpdates")).updates?.filter((it: object) => "payment" in it);
  await until(updates).toMatchObject([
    { user: "ann", payment: { status: "PAYMENT_STATUS_PAID", payload: "order-1", charge: paid.charge } },
    { user: "ann", payment: { status: "PAYMENT_STATUS_REFUNDED" } },
  ]);
  const { message } = (await telegram(world.cluster.url(), shop.token)("getUpdates")).at(-1);
  expect(message.refunded_payment).toMatchObject({ invoice_payload: "order-1", stentor_currency: "EUR" });
  checkResults();
});

test("only the payer's devices get a payment's event", async ({ connect }) => {
  const [report, owner, payer, shop] = await Promise.all([
    provider(),
    world.user("gus"),
    world.user("hal"),
    world.bot("kiosk", { scopes }),
  ]);
  await world.group(owner, "square", "hal", "ida", "kiosk");
  const heard = await Promise.all(
    ["hal", "gus", "ida"].map(async (user) => {
      const [client, seqs] = [await connect(user), [] as string[]];
      client.on("event", ({ seq, hidden, card }) => seqs.push(card ? card.payment : hidden ? "hidden" : String(seq)));
      return seqs;
    }),
  );
  const { seq } = await shop.call("Messages/Send", invoice("square"));
  await until(() => heard.every((seqs) => seqs.includes(seq))).toBe(true);
  const paid = await begin(payer, "square", seq);
  expect(await report(paid)).toBe(FIRST);
  const last = await owner("Messages/Send", { conversation: "square", text: "last" });
  const since = () => heard.map((seqs) => seqs.slice(seqs.indexOf(seq) + 1));
  await until(since).toEqual([paid.payment, "hidden", "hidden"].map((first) => [first, last.seq]));
});

test("payments meet scopes, bans, erasure and a new secret", async ({ cluster }) => {
  const [report, cat, dan, eve] = await Promise.all([
    provider(),
    world.user("cat"),
    world.user("dan"),
    world.user("eve"),
  ]);
  const [shop, plain] = [await world.bot("stall", { scopes }), await world.bot("talker")];
  await world.group(cat, "fair", "dan", "eve", "stall", "talker");
  const offer = invoice("fair", { repeatable: true });
  for (const sender of [cat, plain.call]) {
    expect(await sender("Messages/Send", offer)).toEqual({ reason: "PERMISSION_DENIED" });
  }
  const { seq } = await shop.call("Messages/Send", offer);
  const [banned, erased, own] = [
    await begin(dan, "fair", seq),
    await begin(eve, "fair", seq),
    await begin(cat, "fair", seq),
  ];

  await cat("Conversations/Restrict", { conversation: "fair", user: "dan", restriction: "RESTRICTION_BAN" });
  expect(await dan("Payments/Checkout", { conversation: "fair", seq })).toEqual({ reason: "NOT_A_PARTICIPANT" });
  expect([await report(banned), await report(erased)]).toEqual([FIRST, FIRST]);
  await cluster.run("admin", "erase-user", "eve");
  expect(await report({ ...erased, type: "payment.refunded" })).toBe("UNKNOWN_PAYMENT");
  expect(JSON.stringify(await world.admin("Payments/List", { conversation: "fair", seq }))).not.toContain('"eve"');
  expect(await paymentEvents(world.admin, "fair")).toEqual([
    "dan PAYMENT_STATUS_PAID",
    "undefined PAYMENT_STATUS_PAID",
  ]);

  const key = await cluster.run("admin", "payments", "rotate", "--revoke");
  await until(() => report({})).toBe("UNAUTHENTICATED");
  expect(await report(own, { key })).toBe(FIRST);
  await cat("Conversations/RemoveParticipant", { conversation: "fair", user: "stall" });
  expect(await cat("Payments/Checkout", { conversation: "fair", seq })).toEqual({ reason: "CHECKOUT_REFUSED" });
});

test("the example shop sells, runs out of stock and refunds through the test provider", async ({ cluster, visit }) => {
  await cluster.run("admin", "payments", "remove");
  await world.exampleProvider();
  const [fay, { token }] = await Promise.all([world.user("fay"), world.bot("shop", { scopes })]);
  await Promise.all([world.example("shop", token), world.group(fay, "tea", "shop")]);
  const tab = await visit("fay", { more: "open=tea" });
  await fay("Messages/Send", { conversation: "tea", text: "/buy" });
  const [page] = await Promise.all([tab.page.context().waitForEvent("page"), tab.button("Pay €12.50").click()]);
  await page.getByRole("button", { name: "Pay" }).click();
  for (const text of ["Thank you. Your tea is on its way.", "Paid"]) {
    await expect(tab.page.getByText(text, { exact: true }).first()).toBeVisible();
  }
  await fay("Messages/Send", { conversation: "tea", text: "/buy" });
  await tab.button("Pay €12.50").click();
  await expect(tab.page.getByText("Sold out").first()).toBeVisible();
  await page.getByRole("button", { name: "Refund" }).click();
  for (const text of ["Your order is cancelled.", "Refunded"]) {
    await expect(tab.page.getByText(text, { exact: true }).first()).toBeVisible();
  }
});
