// File names, sizes and coordinates as text.

import { locale, t } from "../texts/index.js";

/** Control characters, and the marks that make `a\u202egpj.exe` read as a picture. */
const INVISIBLE = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu;
const UNITS = ["B", "kB", "MB", "GB"];

export function fileName(name: string): string {
  return name.replace(INVISIBLE, "\ufffd").trim() || t.media.unnamed;
}

/** The extension is shown even when the stem is cut off. */
export function splitName(name: string): [stem: string, extension: string] {
  const [whole, at] = [fileName(name), fileName(name).search(/(?<=.)\.[^.\s]{1,12}$/u)];
  return at < 0 ? [whole, ""] : [whole.slice(0, at), whole.slice(at)];
}

export function fileSize(bytes: number | bigint): string {
  let [size, unit] = [Number(bytes), 0];
  while (size >= 999.5 && unit < UNITS.length - 1) [size, unit] = [size / 1_000, unit + 1];
  return `${size.toLocaleString(locale, { maximumFractionDigits: size < 10 ? 1 : 0 })} ${UNITS[unit]}`;
}

export interface Position {
  latitude: number;
  longitude: number;
}

export function coordinates({ latitude, longitude }: Position): string {
  return `${latitude.toFixed(5)}, ${longitude.toFixed(5)}`;
}

/** Reads decimal degrees, as maps copy them. */
export function parseCoordinates(typed: string): Position | undefined {
  const plain = typed.normalize("NFKC").replaceAll("−", "-").trim();
  const [, first, second] = /^([-+]?\d+(?:\.\d+)?)°?[\s,;]+([-+]?\d+(?:\.\d+)?)°?$/.exec(plain) ?? [];
  const [latitude, longitude] = [Number(first), Number(second)];
  return Math.abs(latitude) <= 90 && Math.abs(longitude) <= 180 ? { latitude, longitude } : undefined;
}
