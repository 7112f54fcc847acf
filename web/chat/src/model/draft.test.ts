import { expect, test } from "vitest";
import { Draft } from "./draft.js";

test("the late echo of a draft does not bring a sent message back", async () => {
  const draft = new Draft(async () => {});
  for (const text of ["hello", ""]) {
    draft.write(text);
    await draft.save();
  }
  draft.told("hello");
  expect(draft.text.value).toBe("");
  draft.told("");
  draft.told("from the phone");
  expect(draft.text.value).toBe("from the phone");
});

test("another device overwrites nothing that is not saved", async () => {
  const draft = new Draft(() => Promise.reject(new Error("offline")));
  draft.write("mine");
  await draft.save();
  draft.told("from the phone");
  expect(draft.text.value).toBe("mine");
});

test("a draft whose answer was lost is removed all the same", async () => {
  const stored: string[] = [];
  const draft = new Draft(async (text) => stored.push(text) > 1 || Promise.reject(new Error("lost")));
  draft.write("hello");
  await draft.save();
  draft.write("");
  draft.told("hello");
  await draft.save();
  expect([draft.text.value, stored]).toEqual(["", ["hello", ""]]);
  await draft.reconnected();
  draft.told("from the phone");
  expect(draft.text.value).toBe("from the phone");
});

test("a draft that outgrows the server's limit stays here, and its start is withdrawn once", async () => {
  const stored: string[] = [];
  const noted: (string | undefined)[] = [];
  const note = { read: () => noted.at(-1), write: (text?: string) => noted.push(text), watch: () => {} };
  const store = async (text: string) => stored.push(text);
  const [draft, long] = [new Draft(store, note), "茶".repeat(2_000)];
  for (const text of ["茶", long, `${long}!`]) {
    draft.write(text);
    await draft.save();
  }
  const reloaded = new Draft(store, note);
  reloaded.told("from the phone");
  await reloaded.reconnected();
  expect([reloaded.text.value, stored]).toEqual([`${long}!`, ["茶", ""]]);
});
