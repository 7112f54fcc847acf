import { expect, test } from "vitest";
import { parsePayload, wordsOf } from "./push.js";

test("a payload is worded in the user's language", () => {
  const photo = { kind: "picture", text: "the view", senderName: "Ann", conversationTitle: "Team" };
  expect(wordsOf(photo, "en")).toEqual({ title: "Team", body: "Ann: Photo · the view" });
  expect(wordsOf(photo, "zh")).toEqual({ title: "Team", body: "Ann：图片 · the view" });
  expect(wordsOf({ conversation: "direct/ann/bob", kind: "hidden", senderName: "Ann" }, "zh")).toEqual({
    title: "Ann",
    body: "新消息",
  });
  expect(wordsOf({ kind: "constructor", text: "hi", senderName: "Ann" }, "fr")).toEqual({ title: "Ann", body: "hi" });
});

test("a push without a usable payload still has words", () => {
  for (const json of [undefined, "", "{", "null", "7"])
    expect(wordsOf(parsePayload(json), "en")).toEqual({ title: "Stentor", body: "New message" });
});
