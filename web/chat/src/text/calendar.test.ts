import { expect, test } from "vitest";
import { fromFields, toFields, when } from "./calendar.js";

const plain = (words: string): string => words.replace(/\s/g, " ");
/** 14 and 15 March 2027 in Auckland, where they begin on the 13th by UTC. */
const FAIR = { start_ms: 1_804_935_600_000, end_ms: 1_805_108_400_000, zone: "Pacific/Auckland", all_day: true };

test("a time is shown in the reader's zone, and whole days in the event's", () => {
  const tea = { start_ms: Date.UTC(2027, 6, 1, 7, 30), zone: "Europe/Berlin" };
  expect(plain(when(tea, "en-US", "America/New_York"))).toBe("Thu, Jul 1, 2027, 3:30 AM EDT");
  expect(plain(when(FAIR, "en-US", "Pacific/Honolulu"))).toMatch(/^Sun, Mar 14.* Mon, Mar 15, 2027$/);
  expect(when({ ...FAIR, zone: "Of/A_Later_Release" }, "en-US")).toContain("Mar 13");
});

test("a form gives back the times that it was filled with", () => {
  expect(toFields(FAIR).map((value) => value.slice(0, 10))).toEqual(["2027-03-14", "2027-03-15"]);
  const days = fromFields("2027-03-28", "", true);
  expect(toFields(days).map((value) => value.slice(0, 10))).toEqual(["2027-03-28", "2027-03-28"]);
  expect(toFields(fromFields("2027-07-01T09:30", "", false))).toEqual(["2027-07-01T09:30", ""]);
});
