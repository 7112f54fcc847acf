import { expect, test } from "vitest";
import { CONTENT, type Stream, seal, THUMBNAIL, unseal } from "./cipher.js";

const SECRET = new Uint8Array(32).fill(7);
const SEGMENT = 65_536;
const plain = (length: number): Blob => new Blob([Uint8Array.from({ length }, (_, at) => at % 251)]);

test("the format is that of client/mls/src/files.rs", async () => {
  const digest = async (stream: Stream, length: number): Promise<string> =>
    Buffer.from((await seal(SECRET, stream, plain(length))).digest).toString("hex");
  expect(await digest(CONTENT, 0)).toBe("1a79ad5675b61daa04ee012b4ac6978b0dceb23df35c8f6e29e8506cf89c22e7");
  expect(await digest(CONTENT, 2 * SEGMENT)).toBe("018b0edb03596c817d4446ee964b88b355e4bf22ae62df5fef047f273613b0cf");
  expect(await digest(THUMBNAIL, SEGMENT + 1)).toBe("bcdac3dcd3cca8e0fcca9960bd0473bae2b35f1e82ee11e341abe92467b85ab0");
});

test.each([0, 1, SEGMENT, 64 * SEGMENT, 64 * SEGMENT + 1])("%d bytes come back", async (length) => {
  const content = plain(length);
  const back = await unseal(SECRET, CONTENT, await seal(SECRET, CONTENT, content));
  expect(Buffer.from(await back.arrayBuffer()).equals(Buffer.from(await content.arrayBuffer()))).toBe(true);
});

test("cut, reordered or replaced bytes are refused", async () => {
  const { bytes, digest } = await seal(SECRET, CONTENT, plain(2 * SEGMENT + 5));
  const [a, b, c] = [0, 1, 2].map((at) => bytes.slice(at * (SEGMENT + 16), (at + 1) * (SEGMENT + 16))) as [
    Blob,
    Blob,
    Blob,
  ];
  // Another member has the secret too.
  const replaced = (await seal(SECRET, CONTENT, plain(9))).bytes;
  for (const parts of [[a, b], [b, a, c], [], [bytes, "x"], [replaced]])
    await expect(unseal(SECRET, CONTENT, { bytes: new Blob(parts), digest })).rejects.toMatchObject({
      reason: "DAMAGED",
    });
  await expect(unseal(SECRET, THUMBNAIL, { bytes, digest })).rejects.toMatchObject({ reason: "DAMAGED" });
  await expect(unseal(SECRET.subarray(1), CONTENT, { bytes, digest })).rejects.toMatchObject({ reason: "DAMAGED" });
});
