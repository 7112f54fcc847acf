// Which commands are suggested, and which ones never become messages.

import { expect, test } from "vitest";
import { isCommand, offers, privateReceiver } from "./commands.js";
import { parse } from "./markup.js";
import { handlesOf, withHandles } from "./mentions.js";

const bot = (user: string, ...names: string[]) => ({
  user,
  commands: names.map((name) => ({ name: name.replace("!", ""), description: "", private: name.endsWith("!") })),
});
const [shop, Desk] = [bot("shop", "payments", "pay", "pin!"), bot("Desk", "pin", "token!")];

test("suggestions name the bot where there are several, and a complete name comes first", () => {
  const texts = (...given: Parameters<typeof offers>): string[] => offers(...given).map(({ text }) => text);
  expect(texts([shop], "/")).toEqual(["/payments", "/pay", "/pin"]);
  expect(texts([shop], "/PAY")).toEqual(["/pay", "/payments"]);
  expect(texts([shop], "/pin@")).toEqual(["/pin@shop"]);
  expect(texts([shop, Desk], "/pi")).toEqual(["/pin@shop", "/pin@Desk"]);
  for (const typed of ["", "pay", "/pay ", "a /pay"]) expect(texts([shop], typed)).toEqual([]);
});

test("a command is private if any bot that it can mean says so", () => {
  const receiver = (typed: string): string | undefined => privateReceiver([Desk, shop], typed);
  expect(["/pin 1234", "/PIN\n1", "/pin@shop", "/token@desk x"].map(receiver)).toEqual([
    "shop",
    "shop",
    "shop",
    "Desk",
  ]);
  for (const typed of ["/pin@Desk 1", "/pins", "/pay", "/pin/x", "a /pin"]) expect(receiver(typed)).toBeUndefined();
  expect(["/pin", "/me waves", "/etc/hosts", "/"].map(isCommand)).toEqual([true, false, false, false]);
});

test("formatting leaves a command's name as it is", () => {
  const typed = "/set_time_zone@my_shop_bot now";
  expect(parse(typed, handlesOf(withHandles(["my_shop_bot"], String)), new Map())).toEqual({
    text: typed,
    entities: [],
  });
});
