// The encryption of files: AES-256-GCM in the STREAM construction (docs/internals/encryption.md, "Files").

import { describe, failure } from "../error.js";
import { concat } from "../wire/frames.js";

const SEGMENT_BYTES = 64 << 10;
const TAG_BYTES = 16;
/** Segments that are in memory at once. A browser can move the finished parts to disk. */
const BATCH = 64;

/** The last byte of a nonce's prefix. */
export const CONTENT = 0;
export const THUMBNAIL = 1;
export type Stream = typeof CONTENT | typeof THUMBNAIL;

type Bytes = Uint8Array<ArrayBuffer>;

export interface Sealed {
  bytes: Blob;
  /** SHA-256 of the SHA-256 hashes of the encrypted segments. */
  digest: Bytes;
}

/** Each secret may encrypt each stream only once. */
export function seal(secret: Uint8Array, stream: Stream, plain: Blob, signal?: AbortSignal): Promise<Sealed> {
  return transform("encrypt", secret, stream, plain, signal);
}

/** Rejects with `DAMAGED` unless the bytes are exactly those that the sender has encrypted. */
export async function unseal(
  secret: Uint8Array,
  stream: Stream,
  sealed: { bytes: Blob; digest: Uint8Array },
  signal?: AbortSignal,
): Promise<Blob> {
  const { bytes, digest } = await transform("decrypt", secret, stream, sealed.bytes, signal);
  // Every member has the secret, so the tags alone do not show who wrote the bytes.
  if (digest.join() !== sealed.digest.join()) throw damaged();
  return bytes;
}

async function transform(
  direction: "encrypt" | "decrypt",
  secret: Uint8Array,
  stream: Stream,
  input: Blob,
  signal: AbortSignal | undefined,
): Promise<Sealed> {
  if (secret.length !== 32) throw damaged();
  const key = await crypto.subtle.importKey("raw", new Uint8Array(secret), "AES-GCM", false, [direction]);
  const size = direction === "encrypt" ? SEGMENT_BYTES : SEGMENT_BYTES + TAG_BYTES;
  const segments = Math.max(Math.ceil(input.size / size), 1);
  const [parts, hashes]: [Blob[], Bytes[]] = [[], []];
  for (let first = 0; first < segments; first += BATCH) {
    if (signal?.aborted) throw failure("CANCELLED", "the transfer was cancelled");
    const batch = await read(input.slice(first * size, (first + BATCH) * size));
    const outputs = Array.from({ length: Math.min(BATCH, segments - first) }, async (_, at) => {
      const [number, segment] = [first + at, batch.subarray(at * size, (at + 1) * size)];
      const iv = nonceOf(stream, number, number === segments - 1);
      const output = await crypto.subtle[direction]({ name: "AES-GCM", iv }, key, segment).catch(() => {
        throw damaged();
      });
      hashes[number] = await sha256(direction === "encrypt" ? output : segment);
      return output;
    });
    parts.push(new Blob(await Promise.all(outputs)));
  }
  return { bytes: new Blob(parts), digest: await sha256(concat(hashes)) };
}

function nonceOf(stream: Stream, number: number, isLast: boolean): Bytes {
  const nonce = new Uint8Array(12);
  nonce[6] = stream;
  new DataView(nonce.buffer).setUint32(7, number);
  nonce[11] = Number(isLast);
  return nonce;
}

async function sha256(bytes: BufferSource): Promise<Bytes> {
  return new Uint8Array(await crypto.subtle.digest("SHA-256", bytes));
}

async function read(blob: Blob): Promise<Bytes> {
  try {
    return new Uint8Array(await blob.arrayBuffer());
  } catch (error) {
    throw failure("UNREADABLE", `the file cannot be read: ${describe(error)}`);
  }
}

function damaged(): Error {
  return failure("DAMAGED", "the file does not match its key");
}
