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

test("a call is worded by its step", () => {
  const call = { senderName: "Ann", conversationTitle: "Team", video: true };
  expect(wordsOf({ ...call, kind: "call" }, "en").body).toBe("Ann: Incoming video call");
  expect(wordsOf({ kind: "call_missed", senderName: "Ann" }, "zh")).toEqual({ title: "Ann", body: "未接语音通话" });
  expect(wordsOf({ kind: "call_stopped", stopReason: "answered" }, "en").body).toBe("Answered on another device");
  expect(wordsOf({ kind: "call_stopped", stopReason: "later reason" }, "en").body).toBe("Call ended");
});

test("a push without a usable payload still has words", () => {
  for (const json of [undefined, "", "{", "null", "7"])
    expect(wordsOf(parsePayload(json), "en")).toEqual({ title: "Stentor", body: "New message" });
});
