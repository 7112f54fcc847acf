// The times of a calendar event in words, and in the fields of a form.

import type { CalendarEvent } from "@stentor/client";

type Times = Pick<CalendarEvent, "start_ms" | "end_ms" | "zone" | "all_day">;

/** The event's own zone, or UTC if it has none that this browser knows. */
function zoneOf({ zone }: Times): string {
  try {
    return new Intl.DateTimeFormat("en", { timeZone: zone || "UTC" }).resolvedOptions().timeZone;
  } catch {
    return "UTC";
  }
}

/** The first and the last moment. An event of whole days ends at the midnight after its last day. */
function span({ start_ms, end_ms = 0, all_day }: Times): [number, number] {
  return [start_ms, Math.max(start_ms, all_day ? end_ms - 1 : end_ms)];
}

/** Times are in the reader's zone. Whole days are those of the event's zone, wherever the reader is. */
export function when(times: Times, locale: string, readerZone?: string): string {
  const day = { weekday: "short", year: "numeric", month: "short", day: "numeric" } as const;
  const options: Intl.DateTimeFormatOptions = times.all_day
    ? { ...day, timeZone: zoneOf(times) }
    : { ...day, hour: "numeric", minute: "2-digit", timeZoneName: "short", timeZone: readerZone };
  return new Intl.DateTimeFormat(locale, options).formatRange(...span(times));
}

/** The values of two inputs of type `datetime-local`, by the browser's zone. Whole days keep their dates. */
export function toFields(times: Times): [start: string, end: string] {
  const timeZone = times.all_day ? zoneOf(times) : undefined;
  // Swedish writes dates as ISO 8601 does.
  const format = new Intl.DateTimeFormat("sv", { dateStyle: "short", timeStyle: "short", timeZone });
  const [start = "", end = ""] = span(times).map((ms) => format.format(ms).replace(" ", "T"));
  return [start, times.end_ms ? end : ""];
}

/** The times of those values, or of their dates. An empty end means none. */
export function fromFields(start: string, end: string, isAllDay: boolean): Times {
  const { timeZone } = new Intl.DateTimeFormat().resolvedOptions();
  const zone = timeZone === "Etc/Unknown" ? undefined : timeZone;
  if (!isAllDay) return { start_ms: Date.parse(start), end_ms: end ? Date.parse(end) : undefined, zone };
  const midnight = (value: string, days: number): number => {
    const noon = new Date(`${value.slice(0, 10)}T12:00`);
    return new Date(noon.getFullYear(), noon.getMonth(), noon.getDate() + days).getTime();
  };
  return { start_ms: midnight(start, 0), end_ms: midnight(end || start, 1), zone, all_day: true };
}
