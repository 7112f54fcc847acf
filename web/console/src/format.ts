// Numbers, times and names as people read them.

const NUMBER = new Intl.NumberFormat(undefined, { maximumFractionDigits: 0 });
const TENTHS = new Intl.NumberFormat(undefined, { maximumFractionDigits: 1 });
const CLOCK = new Intl.DateTimeFormat(undefined, { timeStyle: "medium" });
const MOMENT = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "medium" });
/** The last time that a `Date` can hold. Senders may claim any. */
const LAST_MS = 8.64e15;

export function number(value: number | bigint): string {
  return NUMBER.format(value);
}

export function count(value: number | bigint, noun: string): string {
  return `${number(value)} ${noun}${Number(value) === 1 ? "" : "s"}`;
}

export function clock(ms: number): string {
  return CLOCK.format(ms);
}

export function moment(ms: bigint): string {
  return ms > 0 && ms <= LAST_MS ? MOMENT.format(Number(ms)) : "–";
}

/** The name of an enum's value. A newer node may tell of one that has none here. */
export function words(name: string | undefined): string {
  return (name ?? "unknown").toLowerCase().replaceAll("_", " ");
}

export function shardName(shard: number): string {
  return shard === 0 ? "Meta shard" : `Shard ${shard}`;
}

export function size(bytes: bigint): string {
  const units = ["kB", "MB", "GB", "TB"];
  const power = Math.min(units.length, Math.floor((String(bytes).length - 1) / 3));
  return power === 0 ? count(bytes, "byte") : `${TENTHS.format(Number(bytes) / 1_000 ** power)} ${units[power - 1]}`;
}

/** The first and the last slot. */
export function slots({ firstSlot, endSlot }: { firstSlot: number; endSlot: number }): string {
  return `${firstSlot}–${endSlot - 1}`;
}
