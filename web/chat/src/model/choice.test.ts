import { ContactState } from "@stentor/client";
import { expect, test } from "vitest";
import type { Chat } from "./chat.js";
import { Choice } from "./choice.js";

const NAMES: Record<string, string> = { ann: "Ann Adler", s1: "Sam Leeds", s2: "Sam  leeds" };

function firstMatch(text: string, found: string[]): Promise<string | undefined> {
  const chat = {
    user: "me",
    client: { searchUsers: async () => ({ users: found.map((user) => ({ user })), next: "" }) },
    people: { name: (user: string) => NAMES[user], suggest: () => {} },
    social: { stateOf: () => ContactState.UNSPECIFIED, usersIn: () => [] },
    rooms: { value: [] },
  };
  const choice = new Choice(chat as unknown as Chat);
  choice.text.value = text;
  return choice.firstMatch();
}

test("Enter before the results chooses nobody for an empty field or among equal names", async () => {
  expect(await firstMatch("a", ["ann", "s1", "s2"])).toBe("ann");
  expect(await firstMatch("s1", ["s1", "s2"])).toBe("s1");
  expect(await firstMatch("sam", ["s1", "s2"])).toBeUndefined();
  expect(await firstMatch(" ", ["ann"])).toBeUndefined();
});
