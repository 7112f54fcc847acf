// Lists of byte strings, each after its length as u32 LE: the form of all messages to and from the WebAssembly module.

/** A text stands for its UTF-8. */
export type Part = Uint8Array | string | undefined;

const ABSENT = 0xffffffff;
const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

export function joinParts(parts: Part[]): Uint8Array<ArrayBuffer> {
  const encoded = parts.map((part) => (typeof part === "string" ? encoder.encode(part) : part));
  const whole = new Uint8Array(encoded.reduce((sum, part) => sum + 4 + (part?.length ?? 0), 0));
  const view = new DataView(whole.buffer);
  let at = 0;
  for (const part of encoded) {
    view.setUint32(at, part?.length ?? ABSENT, true);
    if (part) whole.set(part, at + 4);
    at += 4 + (part?.length ?? 0);
  }
  return whole;
}

/** The parts are copies. */
export function splitParts(whole: Uint8Array): (Uint8Array | undefined)[] {
  const view = new DataView(whole.buffer, whole.byteOffset, whole.length);
  const parts: (Uint8Array | undefined)[] = [];
  for (let at = 0; at < whole.length; at += 4 + (parts.at(-1)?.length ?? 0)) {
    const length = view.getUint32(at, true);
    parts.push(length === ABSENT ? undefined : new Uint8Array(whole.subarray(at + 4, at + 4 + length)));
  }
  return parts;
}

export function textOf(part: Uint8Array | undefined): string {
  return decoder.decode(part);
}

/** Reads parts as keys that alternate with values. */
export function pairsOf(parts: (Uint8Array | undefined)[]): [string, Uint8Array | undefined][] {
  return Array.from({ length: parts.length / 2 }, (_, at) => [textOf(parts[2 * at]), parts[2 * at + 1]]);
}
