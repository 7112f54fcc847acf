// Times as the page's language writes them.

import { locale, t } from "../texts/index.js";

const DAY_MS = 24 * 60 * 60 * 1_000;
/** The latest time that a `Date` holds. An imported event may claim any. */
const LATEST_MS = 8.64e15;

type Ms = bigint | number;

const date = (ms: Ms): Date => new Date(Math.min(Number(ms), LATEST_MS));

function format(options: Intl.DateTimeFormatOptions): (ms: Ms) => string {
  let made: Intl.DateTimeFormat | undefined;
  return (ms) => {
    made ??= new Intl.DateTimeFormat(locale, options);
    return made.format(date(ms));
  };
}

export const clock: (ms: Ms) => string = format({ timeStyle: "short" });
export const moment: (ms: Ms) => string = format({ dateStyle: "medium", timeStyle: "short" });
const longDate = format({ dateStyle: "full" });
export const shortDate: (ms: Ms) => string = format({ dateStyle: "short" });
const weekday = format({ weekday: "short" });

export function isSameDay(a: Ms, b: Ms): boolean {
  return date(a).toDateString() === date(b).toDateString();
}

export function day(ms: Ms): string {
  if (isSameDay(ms, Date.now())) return t.core.today;
  return isSameDay(ms, Date.now() - DAY_MS) ? t.core.yesterday : longDate(ms);
}

/** As short as its age allows. */
export function brief(ms: Ms): string {
  if (isSameDay(ms, Date.now())) return clock(ms);
  return Date.now() - Number(ms) < 6 * DAY_MS ? weekday(ms) : shortDate(ms);
}

/** `0:07`, `12:34` or `1:02:03`. */
export function stopwatch(ms: Ms): string {
  const seconds = Math.max(0, Math.floor(Number(ms) / 1_000));
  const [hours, minutes] = [Math.floor(seconds / 3_600), Math.floor(seconds / 60) % 60];
  const padded = (count: number): string => String(count).padStart(2, "0");
  return `${hours ? `${hours}:${padded(minutes)}` : minutes}:${padded(seconds % 60)}`;
}
