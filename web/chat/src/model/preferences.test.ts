import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { PushLevel } from "@stentor/client";
import { type PushPreferencesSchema, PushSettingsSchema } from "@stentor/client/api";
import { expect, test } from "vitest";
import { notifies, type Occasion } from "./preferences.js";

type Preferences = MessageInitShape<typeof PushPreferencesSchema>;

const { UNSPECIFIED, ALL, MENTIONS, NONE } = PushLevel;
const at = (hour: number, minute = 0): Date => new Date(2030, 0, 1, hour, minute);

function decide(user: Preferences, device: Preferences, message: Partial<Occasion> = {}, now = at(12)): boolean {
  const settings = create(PushSettingsSchema, { preferences: user, devices: [{ device: "a", preferences: device }] });
  return notifies(
    settings,
    "a",
    { level: UNSPECIFIED, isMuted: false, isDirect: false, isMention: false, ...message },
    now,
  );
}

test("the conversation's level comes before the device's and the user's, except on a device that is off", () => {
  expect(decide({}, {})).toBe(true);
  expect(decide({ level: NONE }, {}, { isMention: true })).toBe(false);
  expect(decide({ level: NONE }, { level: ALL })).toBe(true);
  expect(decide({ level: NONE }, { level: MENTIONS }, { level: ALL })).toBe(true);
  expect(decide({}, { level: NONE }, { level: ALL })).toBe(false);
  expect(decide({ level: MENTIONS }, {})).toBe(false);
  expect(decide({ level: MENTIONS }, {}, { isDirect: true })).toBe(true);
  expect(decide({}, {}, { level: MENTIONS, isDirect: true })).toBe(false);
  expect(decide({}, {}, { level: MENTIONS, isMention: true })).toBe(true);
});

test("quiet hours can span midnight, and a pause ends", () => {
  const night = { quietHours: { startMinute: 22 * 60, endMinute: 7 * 60 } };
  const times = [at(21, 59), at(22), at(0), at(6, 59), at(7)];
  expect(times.map((now) => decide(night, {}, {}, now))).toEqual([true, false, false, false, true]);
  expect(decide(night, { quietHours: {} }, {}, at(0))).toBe(true);
  const paused = { mutedUntilMs: BigInt(at(13).getTime()) };
  expect([at(12), at(13)].map((now) => decide(paused, {}, {}, now))).toEqual([false, true]);
});
