import { create, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { SignaledSchema } from "../gen/stentor/v1/client_pb.js";
import { Draws } from "../session/backoff.js";
import { concat, FrameReader } from "./frames.js";

function frame(kind: number, message: Uint8Array): Uint8Array {
  return concat([new Uint8Array(Uint32Array.of(message.length + 1).buffer), Uint8Array.of(kind), message]);
}

test("frames are found wherever their bytes are cut, and optional kinds are skipped", () => {
  for (let seed = 0n; seed < 200n; seed++) {
    const draws = new Draws(seed);
    const sent = Array.from({ length: 10 }, () =>
      create(SignaledSchema, { user: "u".repeat(draws.below(3) * draws.below(200)) }),
    );
    let bytes: Uint8Array = concat(
      sent.flatMap((one) => [frame(192, toBinary(SignaledSchema, one)), frame(250, Uint8Array.of(1))]),
    );
    const [reader, read] = [new FrameReader(), [] as unknown[]];
    while (bytes.length) {
      const cut = draws.below(seed % 2n ? 5 : 500);
      read.push(...reader.read(bytes.subarray(0, cut)));
      bytes = bytes.subarray(cut);
    }
    expect(read, `seed ${seed}`).toEqual(sent);
  }
});

test.for<[string, number[]]>([
  ["FRAME_TOO_LARGE", [255, 255, 255, 255]],
  ["MALFORMED", [0, 0, 0, 0]],
  ["UNEXPECTED_FRAME", [1, 0, 0, 0, 99]],
])("what is no frame is %s", ([reason, bytes]) => {
  expect(() => [...new FrameReader().read(Uint8Array.from(bytes))]).toThrow(expect.objectContaining({ reason }));
});
