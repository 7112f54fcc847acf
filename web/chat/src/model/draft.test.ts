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
