import { expect, test } from "vitest";
import { Unread } from "./unread.js";

test("a message counts once, whether the list or the stream tells of it first", () => {
  const unread = new Unread();
  for (const seq of [4n, 5n, 6n]) unread.came(seq, seq === 6n);
  unread.listed({ head: 5n, read: 2n, unread: 3n, mentions: [] });
  expect([unread.count.value, unread.hasMention.value]).toEqual([4, true]);
  unread.listed({ head: 7n, read: 2n, unread: 5n, mentions: [6n] });
  unread.came(7n, false);
  expect(unread.count.value).toBe(5);
  unread.readUpto(7n);
  unread.listed({ head: 7n, read: 2n, unread: 5n, mentions: [6n] });
  expect([unread.count.value, unread.hasMention.value]).toEqual([0, false]);
});
