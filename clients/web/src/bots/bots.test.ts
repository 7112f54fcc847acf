// What is read from a bot's fields, signals and cards, whatever was written there.

import { expect, test } from "vitest";
import { answerOf, buttonsOf, cardMessage, cardOf, formatAmount, keyboardOf, streamedOf, totalOf } from "./index.js";

const field = (name: string, value: unknown) => ({ fields: { [`stentor.${name}`]: JSON.stringify(value) } });
const encoded = (value: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(value));
const UNSAFE = ["javascript:alert(1)", " javascript:alert(1)", "data:text/html,x", "//a.b", "https://", "https://[", 7];

test("buttons keep their rows, and lose every address that is not of the web", () => {
  const good = [
    { text: "Yes", data: "y" },
    { text: "Log", url: "https://a.b/?c" },
    { text: "Play", app: "http://localhost:1/" },
  ];
  const bad = UNSAFE.flatMap((address) => [
    { text: "x", url: address },
    { text: "x", app: address },
  ]);
  const rows = [good, bad, [null, { text: " ", data: "y" }, { text: "none" }], "row"];
  expect(buttonsOf(field("buttons", { rows }))).toEqual([good]);
  expect(buttonsOf(field("buttons", { rows: [Array(150).fill(good[0])] }))[0]).toHaveLength(100);
  expect(keyboardOf(field("keyboard", { rows: [Array(350).fill({ text: "a" })] }))?.rows[0]).toHaveLength(300);
  for (const json of ["", "{", "null", "7", '{"rows":{}}'])
    expect(buttonsOf({ fields: { "stentor.buttons": json } })).toEqual([]);
});

test("a reply keyboard is set, removed or left alone", () => {
  const rows = [[{ text: "Tea" }, { text: "x", app: UNSAFE[0] }]];
  const keyboard = { rows: [[{ text: "Tea" }]], once: true, placeholder: "Which?" };
  expect(keyboardOf(field("keyboard", { ...keyboard, rows }))).toEqual(keyboard);
  expect(keyboardOf(field("keyboard", { remove: true }))?.rows).toEqual([]);
  expect(keyboardOf({ fields: {} })).toBeUndefined();
});

test("an answer needs its update, and a stream its id", () => {
  const answer = (body: unknown) =>
    answerOf({ contentType: "application/vnd.stentor.bot-answer+json", body: encoded(body) });
  expect(answer({ update: 2 ** 40, text: "Sold", alert: true, url: UNSAFE[0] })).toEqual({
    update: 2n ** 40n,
    text: "Sold",
    alert: true,
    url: "",
  });
  expect(answer({ update: "7" })?.update).toBe(7n);
  for (const update of [undefined, -1, 1.5, "x", {}]) expect(answer({ update })).toBeUndefined();
  const contentType = "application/vnd.stentor.stream+json";
  expect(streamedOf({ contentType, body: encoded({ stream: "a", text: "So" }) })).toEqual({ stream: "a", text: "So" });
  expect(streamedOf({ contentType, body: encoded({ text: "So" }) })).toBeUndefined();
  expect(streamedOf({ contentType: "text/plain", body: encoded({ stream: "a" }) })).toBeUndefined();
});

test("an invoice that could not be shown is none", () => {
  const prices = [
    { label: "Tea", amount: 1250 },
    { label: "Discount", amount: -50 },
  ];
  const read = (changes: object) => {
    const { contentType, body } = cardMessage({ type: "invoice", title: "Tea", currency: "EUR", prices, ...changes });
    return cardOf({ contentType, content: { case: "body", value: body } });
  };
  expect(read({})).toMatchObject({ type: "invoice", prices, repeatable: false });
  expect(totalOf({ prices })).toBe(1200n);
  for (const changes of [{ title: 1 }, { currency: "€" }, { prices: [] }, { prices: [{ label: "x", amount: 0.5 }] }])
    expect(read(changes), JSON.stringify(changes)).toBeUndefined();
});

test("amounts have the digits of ISO 4217, and are never rounded", () => {
  const shown = (amount: bigint, currency: string) => formatAmount(amount, currency, "en").replace("\u00a0", " ");
  expect([shown(1250n, "EUR"), shown(-5n, "USD"), shown(1250n, "JPY")]).toEqual(["€12.50", "-$0.05", "¥1,250"]);
  expect([shown(1250n, "IQD"), shown(1250n, "HUF")]).toEqual(["IQD 1.250", "HUF 12.50"]);
  expect(shown(2n ** 63n - 1n, "USD")).toBe("$92,233,720,368,547,758.07");
});
