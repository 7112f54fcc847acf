// Task lists and calendar events in the chat, and their calendar files as ical.js reads them.

import { readFile } from "node:fs/promises";
import { expect, type Locator } from "@playwright/test";
import ICAL from "ical.js";
import { type CalendarEvent, Cards, cardMessage } from "../../clients/web/src/node.js";
import { group, type Tab } from "./support/chat.js";
import { expectAccessible, PHONE, screenshot } from "./support/pages.js";
import { test } from "./support/users.js";

const HOUR = 3_600_000;

function read(text: string): ICAL.Event {
  return new ICAL.Event(new ICAL.Component(ICAL.parse(text)).getFirstSubcomponent("vevent") ?? undefined);
}

/** Names stand between marks of their direction. */
const named = (words: string): RegExp => new RegExp(words.replaceAll(" ", "\\W+"));

async function compose(tab: Tab, kind: string): Promise<Locator> {
  await tab.page.getByRole("button", { name: /^Attach/ }).click();
  await tab.page.getByRole("dialog").getByRole("button", { name: kind, exact: true }).click();
  return tab.page.getByRole("dialog", { name: /^New/ });
}

const card = ({ page }: Tab, name: string): Locator => page.getByRole("group", { name, exact: true });

/** A list is written by keys, ticked and assigned. A corrected task keeps its tick. */
async function planTasks(ann: Tab, bo: Tab): Promise<void> {
  const [annList, boList] = [card(ann, "Packing"), card(bo, "Packing")];
  await compose(ann, "Task list");
  await ann.page.keyboard.type("Packing");
  await ann.page.keyboard.press("Tab");
  await ann.page.keyboard.type("Tnet\nStove <b>\nMap\n\n");
  await boList.getByRole("checkbox", { name: "Tnet" }).check();
  await expect(annList).toContainText(named("Tnet\\W*Done by bo"));
  await annList.getByRole("button", { name: named("Assign Stove") }).press("Enter");
  await expect(ann.page.getByRole("dialog").getByRole("button", { name: "ann" })).toBeFocused();
  await expectAccessible(ann.page);
  await ann.page.keyboard.press("ArrowDown");
  await ann.page.keyboard.press("Enter");
  await expect(annList.getByRole("button", { name: named("is assigned to bo") })).toBeFocused();
  await expect(boList.getByRole("button", { name: /Stove <b>.*已指派给.bo/ })).toBeVisible();

  await ann.act("Packing", "Edit");
  await ann.page.getByRole("textbox", { name: "Task 1" }).fill("Tent");
  await ann.page.getByRole("textbox", { name: "Task 2" }).fill("Stove");
  await ann.button("Save").click();
  await expect(boList.getByRole("checkbox", { name: "Tent" })).toBeChecked();
  await expect(boList).toContainText("已完成 1/3");
}

/** An event is shown in each reader's zone, and its file has the same moment. */
async function planEvent(ann: Tab, bo: Tab): Promise<void> {
  const [annEvent, boEvent] = [card(ann, "Summit"), card(bo, "Summit")];
  const form = await compose(ann, "Event");
  await form.getByLabel("Title").fill("Summit");
  await form.getByLabel("Starts").fill("2037-07-01T09:30");
  await form.getByLabel("Ends").fill("2037-07-01T08:00");
  await form.getByRole("button", { name: "Send" }).click();
  await expect(form.getByRole("alert")).toHaveText("The end is before the start.");
  await form.getByLabel("Ends").fill("2037-07-01T12:00");
  await form.getByLabel("Place").fill("North hut, door 2");
  await expectAccessible(ann.page);
  await form.getByRole("button", { name: "Send" }).click();
  await expect(annEvent).toContainText(/1 Jul 2037.*9:30.*12:00/);
  await expect(boEvent).toContainText(/15:30.*18:00/);
  await boEvent.getByRole("button", { name: /^参加/ }).click();
  await annEvent.getByRole("button", { name: /^Maybe/ }).click();
  await expect(annEvent.getByRole("button", { name: "Going 1" })).toBeVisible();
  await annEvent.getByRole("button", { name: "2 responses" }).click();
  await expect(ann.page.getByRole("dialog").getByRole("listitem")).toHaveText([/ann\s*Maybe/, /bo\s*Going/]);
  await ann.page.keyboard.press("Escape");
  const [file] = await Promise.all([bo.page.waitForEvent("download"), bo.button("添加到日历").click()]);
  const { startDate, location } = read(await readFile(await file.path(), "utf8"));
  expect([file.suggestedFilename(), location]).toEqual(["Summit.ics", "North hut, door 2"]);
  expect(startDate.toJSDate().toISOString()).toBe("2037-07-01T07:30:00.000Z");
  await expectAccessible(bo.page);
  expect(await bo.page.evaluate(() => document.documentElement.scrollWidth)).toBe(PHONE.width);
  await screenshot(ann.page, "cards-wide");
  await screenshot(bo.page, "cards-phone");
}

test("two users plan with a task list and an event, in different zones and languages", async ({
  cluster,
  connect,
  visit,
}) => {
  await group(cluster, "hike", "ann", "bo");
  const [ann, bo, phone] = await Promise.all([
    visit("ann", { timezoneId: "Europe/Berlin", locale: "en-GB" }),
    visit("bo", { timezoneId: "Asia/Shanghai", locale: "zh-CN", viewport: PHONE, more: "open=hike" }),
    connect("ann"),
  ]);
  await planTasks(ann, bo);
  await planEvent(ann, bo);

  // The reminder reaches who has accepted.
  const seq = BigInt((await ann.message("Summit").getAttribute("data-seq")) ?? 0);
  // An edit that takes longer than its lead sets no reminder.
  for (let leadMs = 300, dueMs = 0; Date.now() >= dueMs; leadMs *= 2) {
    dueMs = Date.now() + leadMs;
    const moved = cardMessage({ type: "event", title: "Summit", start_ms: dueMs + HOUR, remind_before_ms: HOUR });
    await phone.edit({ conversation: "hike", seq, ...moved });
  }
  await expect(bo.page.getByText(/提醒 · .Summit/)).toBeVisible();
  // Ann's page has seen the reminder by the time that it shows a later change.
  await card(bo, "Packing").getByRole("checkbox", { name: "Map" }).check();
  await expect(card(ann, "Packing")).toContainText("2 of 3 done");
  await expect(ann.page.getByText(/Reminder · /)).toHaveCount(0);
});

/** A wall clock time in a zone, and what it is in UTC by that zone's published rules. */
const TIMES = [
  ["Europe/Berlin", "2027-03-28T01:30", "2027-03-28T00:30"],
  ["Europe/Berlin", "2027-03-28T03:30", "2027-03-28T01:30"],
  ["Europe/Berlin", "2027-10-31T02:30+02:00", "2027-10-31T00:30"],
  ["Europe/Berlin", "2027-10-31T02:30+01:00", "2027-10-31T01:30"],
  ["America/New_York", "2027-03-13T22:00", "2027-03-14T03:00"],
  ["America/New_York", "2027-03-14T22:00", "2027-03-15T02:00"],
  ["Australia/Lord_Howe", "2027-01-10T08:00", "2027-01-09T21:00"],
  ["Australia/Lord_Howe", "2027-07-10T08:00", "2027-07-09T21:30"],
  ["Asia/Kathmandu", "2027-01-01T00:00", "2026-12-31T18:15"],
  ["Pacific/Kiritimati", "2028-02-29T09:00", "2028-02-28T19:00"],
] as const;

/** A zone, the first and the last day, and the day after. Two have 23 or 25 hours, and Santiago's lacks its midnight. */
const DAYS = [
  ["Pacific/Auckland", "2027-03-14", "2027-03-15", "2027-03-16"],
  ["Pacific/Honolulu", "2027-12-31", "2027-12-31", "2028-01-01"],
  ["Europe/Berlin", "2027-03-28", "2027-03-28", "2027-03-29"],
  ["Europe/Berlin", "2027-10-31", "2027-10-31", "2027-11-01"],
  ["America/Santiago", "2027-09-05", "2027-09-05", "2027-09-06"],
] as const;

test("ical.js reads the right time across zones and summer time", async ({ cluster, connect }) => {
  const conversation = "zones";
  await group(cluster, conversation, "cleo");
  const cleo = await connect("cleo");
  const fileOf = async (seq: bigint): Promise<ICAL.Event> =>
    read((await cleo.call(Cards.method.getCalendarFile, { conversation, seq })).text);
  const made = async (zone: string, ...times: string[]): Promise<ICAL.Event> =>
    fileOf(BigInt(await cluster.run("card", "event", conversation, "Tea", `--zone=${zone}`, ...times, "--user=cleo")));

  for (const [timeZone, start, utc] of TIMES) {
    const moment = (await made(timeZone, `--start=${start}`)).startDate.toJSDate();
    expect(moment.toISOString(), `${start} in ${timeZone}`).toBe(`${utc}:00.000Z`);
    expect(moment.toLocaleString("sv", { timeZone })).toBe(`${start.slice(0, 16).replace("T", " ")}:00`);
  }
  for (const [zone, first, last, after] of DAYS) {
    const { startDate, endDate } = await made(zone, `--start=${first}`, `--end=${last}`);
    expect([startDate.isDate, String(startDate), String(endDate)], zone).toEqual([true, first, after]);
  }
  const night = await made("Europe/Berlin", "--start=2027-03-27T23:00", "--end=2027-03-28T07:00");
  expect(night.duration.toSeconds() * 1_000, "the night lacks an hour").toBe(7 * HOUR);

  const description = `a, b; c:\\n "d"\nEND:VEVENT\n${"会议🎉é".repeat(60)}${"a ".repeat(120)}z`;
  const tea: CalendarEvent = {
    type: "event",
    title: "Q&A; 茶, tea",
    description,
    start_ms: 1.8e12,
    remind_before_ms: HOUR,
  };
  const { seq } = await cleo.send(conversation, cardMessage(tea));
  const before = await fileOf(seq);
  expect([before.summary, before.description]).toEqual([tea.title, description]);
  expect(String(before.component.getFirstSubcomponent("valarm")?.getFirstPropertyValue("trigger"))).toBe("-PT60M");
  await cleo.edit({ conversation, seq, ...cardMessage({ ...tea, start_ms: 1.9e12 }) });
  const after = await fileOf(seq);
  expect([after.uid, after.startDate.toUnixTime()]).toEqual([before.uid, 1.9e9]);
  expect(after.sequence).toBeGreaterThan(before.sequence);
  expect(after.uid).not.toBe(night.uid);
});
