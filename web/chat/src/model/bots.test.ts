// Answers of bots, in the orders in which signals and responses can arrive.

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { ANSWER_MS, BotAnswers } from "./bot-answers.js";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const answer = (update: bigint, text: string) => ({ update, text, alert: false, url: "" });
const rows = (answers: BotAnswers): string[] => answers.notes.value.map(({ sender, text }) => `${sender}: ${text}`);

test("an answer that overtakes the response finds its press, and no other does", async () => {
  const answers = new BotAnswers(() => 1n);
  const asked = answers.ask("shop", async () => {
    answers.received("desk", answer(7n, "of another bot"));
    answers.received("shop", answer(6n, "for another tab"));
    answers.received("shop", answer(7n, "Sold"));
    answers.received("shop", answer(7n, "and more"));
    return { update: 7n };
  });
  expect((await asked)?.text).toBe("Sold");
  expect(rows(answers)).toEqual(["desk: of another bot", "shop: for another tab", "shop: and more"]);
});

test("a press ends without an answer, and a late one gets a row", async () => {
  const answers = new BotAnswers(() => 1n);
  const asked = answers.ask("shop", async () => ({ update: 7n }));
  await vi.advanceTimersByTimeAsync(ANSWER_MS);
  expect(await asked).toBeUndefined();
  await expect(answers.ask("shop", () => Promise.reject(new Error("full")))).rejects.toThrow("full");
  answers.received("shop", answer(7n, "late"));
  answers.received("shop", answer(8n, ""));
  expect(rows(answers)).toEqual(["shop: late"]);
  for (let at = 0; at < 99; at++) answers.received("shop", answer(9n, "more"));
  expect(rows(answers)).toHaveLength(50);
});
