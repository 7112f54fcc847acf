// The user's notification preferences, applied to the notifications and the sound of an open page. The cluster applies
// the same rules to push notifications (docs/features/push.md).

import { PushLevel } from "@stentor/client";
import type { PushPreferences, PushSettings, QuietHours } from "@stentor/client/api";

export interface Occasion {
  /** The level of the conversation. */
  level: PushLevel;
  isMuted: boolean;
  isDirect: boolean;
  isMention: boolean;
}

export function ofDevice(settings: PushSettings | undefined, device: string): PushPreferences | undefined {
  return settings?.devices.find((other) => other.device === device)?.preferences;
}

export function isWithin({ startMinute: start, endMinute: end }: QuietHours, now: Date): boolean {
  const minute = now.getHours() * 60 + now.getMinutes();
  return start <= end ? start <= minute && minute < end : minute >= start || minute < end;
}

/** What stops all notifications on this device now. */
export function obstacle(
  settings: PushSettings | undefined,
  device: string,
  now: Date,
): "off" | "paused" | "quiet" | undefined {
  const [user, own] = [settings?.preferences, ofDevice(settings, device)];
  const quiet = own?.quietHours ?? user?.quietHours;
  if (own?.level === PushLevel.NONE) return "off";
  if ([user, own].some((one) => Number(one?.mutedUntilMs) > now.getTime())) return "paused";
  return quiet && isWithin(quiet, now) ? "quiet" : undefined;
}

export function notifies(settings: PushSettings | undefined, device: string, message: Occasion, now: Date): boolean {
  if (obstacle(settings, device, now) || (message.isMuted && !message.isMention)) return false;
  const level = message.level || ofDevice(settings, device)?.level || settings?.preferences?.level;
  if (level === PushLevel.MENTIONS) return message.isMention || (message.isDirect && !message.level);
  return level !== PushLevel.NONE;
}

export function showsPreview(settings: PushSettings | undefined, device: string): boolean {
  return ofDevice(settings, device)?.preview ?? settings?.preferences?.preview ?? true;
}
