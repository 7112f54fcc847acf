// Long conversations: history loads while scrolling, whole and in order, and the page stays small.

import { expect } from "@playwright/test";
import { FIGURES, figure, group, numbered, test } from "./support/chat.js";

const [CONVERSATIONS, MESSAGES] = FIGURES ? [50, 10_000] : [25, 400];
const WORDS = " and some more words, of which some messages have several lines.";

/** Scrolls by a part of a screen in each frame until a message is there. Tells what has been on the page. */
async function scroll(
  list: HTMLElement,
  [step, goal]: number[],
): Promise<{ seen: number; most: number; faults: string[] }> {
  const [seen, faults] = [new Set<number>(), [] as string[]];
  let most = 0;
  while (!seen.has(goal as number)) {
    list.scrollTop += step as number;
    const rows = [...list.querySelectorAll("article .text")];
    const numbers = rows.map((row) => Number.parseInt(row.textContent.slice("line ".length), 10));
    if (numbers.some((number, at) => number !== (numbers[0] as number) + at)) faults.push(`out of order: ${numbers}`);
    for (const number of numbers) seen.add(number);
    most = Math.max(most, rows.length);
    const watched = rows.find((row) => row.getBoundingClientRect().top > innerHeight / 2);
    const before = watched?.getBoundingClientRect().top ?? 0;
    await new Promise(requestAnimationFrame);
    const moved = (watched?.getBoundingClientRect().top ?? 0) - before;
    if (Math.abs(moved) > 2 && !seen.has(goal as number)) faults.push(`${watched?.textContent} jumped by ${moved} px`);
  }
  return { seen: seen.size, most, faults };
}

test("many long conversations scroll", { tag: "@soak" }, async ({ cluster, visit }) => {
  test.setTimeout(900_000);
  const lines = numbered("line", MESSAGES).map((line, at) => line + WORDS.repeat(at % 4));
  const ids = numbered("room", CONVERSATIONS).map((name) => `${name.replace(" ", "-")}-x`);
  for (const id of ids) {
    await group(cluster, id, "writer", "reader");
    await cluster.send("writer", id, lines);
  }
  const script = `window.tasks = [];
    new PerformanceObserver((seen) => tasks.push(...seen.getEntries().map((task) => task.duration))).observe({ type: "longtask" })`;
  const reader = await visit("reader", { script });
  // Browsers report tasks of 50 ms and more, so 0 stands for less than that.
  const longest = (): Promise<number> => reader.page.evaluate("Math.max(0, ...tasks.splice(0))");
  await expect(reader.texts.first()).toBeInViewport();
  figure("longest task while the page starts", await longest(), Infinity);
  await reader.button("Go to the newest message").click();
  await expect(reader.texts.last()).toHaveText(lines.at(-1) as string);

  for (const way of [
    [-400, 1],
    [400, MESSAGES],
  ]) {
    const { seen, most, faults } = await reader.list.evaluate(scroll, way);
    expect({ seen, faults }).toEqual({ seen: MESSAGES, faults: [] });
    expect(most).toBeLessThanOrEqual(150);
  }
  figure(`longest task while scrolling through ${MESSAGES} messages and back`, await longest(), 100);

  for (const id of ids.toReversed().slice(1)) {
    await expect(reader.room(id)).toContainText(FIGURES ? "999+ unread" : `${MESSAGES} unread`);
    await reader.room(id).click();
    await expect(reader.texts.first()).toHaveText(lines[0] as string);
    await reader.button("Go to the newest message").click();
    await expect(reader.page.locator(".text").last()).toHaveText(lines.at(-1) as string);
    if (FIGURES) expect((await reader.list.evaluate(scroll, [-400, MESSAGES - 200])).faults).toEqual([]);
  }
  figure(`longest task while opening ${CONVERSATIONS} conversations`, await longest(), 100);
});
