import { crc32 } from "node:zlib";
import { create, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { HistoryRequestSchema, HistoryResponseSchema } from "../gen/stentor/v1/client_pb.js";
import { type Event, EventHeaderSchema, EventKind, ItemSchema } from "../gen/stentor/v1/event_pb.js";
import { concat } from "./frames.js";
import { keyCrc, readItem, readPage } from "./record.js";

const DAMAGED = expect.objectContaining({ reason: "DAMAGED" });

function record(seq: bigint, body: Uint8Array = Buffer.from("tea")): Uint8Array {
  const header = toBinary(EventHeaderSchema, create(EventHeaderSchema, { seq, kind: EventKind.MESSAGE }));
  const prefix = Uint32Array.of(header.length, body.length, crc32(header), crc32("app\0c"), crc32(body));
  return concat([new Uint8Array(prefix.buffer), header, body]);
}

const read = (value: Uint8Array): Event =>
  readItem(create(ItemSchema, { item: { case: "record", value } }), keyCrc("app", "c"));

test("every changed bit and every cut of a record is noticed", () => {
  const whole = record(7n);
  expect(read(whole)).toMatchObject({ seq: 7n, content: { case: "text", value: "tea" } });
  for (const [at, byte] of whole.entries()) {
    expect(() => read(whole.subarray(0, at))).toThrow(DAMAGED);
    for (let bit = 0; bit < 8; bit++) expect(() => read(whole.with(at, byte ^ (1 << bit)))).toThrow(DAMAGED);
  }
});

test("a text keeps all of its bytes", () => {
  expect(read(record(1n, Buffer.from("\ufeffa"))).content.value).toBe("\ufeffa");
  expect(read(record(1n, Uint8Array.of(255))).content).toEqual({ case: "body", value: Uint8Array.of(255) });
});

test("only the page of a thread may have gaps", () => {
  const page = create(HistoryResponseSchema, {
    items: [1n, 3n].map((seq) => ({ item: { case: "record" as const, value: record(seq) } })),
  });
  const asked = create(HistoryRequestSchema, { conversation: "c" });
  expect(() => readPage("app", asked, page)).toThrow(DAMAGED);
  expect(readPage("app", { ...asked, thread: 1n }, page).events).toHaveLength(2);
});
