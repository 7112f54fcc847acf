// The cache of descriptions batches its calls, renews addresses, and follows deletions.

import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Emitter } from "../emitter.js";
import { refusal, StentorError } from "../error.js";
import { FileSchema } from "../gen/stentor/v1/api_pb.js";
import { EventSchema, Relation } from "../gen/stentor/v1/event_pb.js";
import { relate } from "../relations.js";
import type { Told } from "../told.js";
import { FileCache } from "./cache.js";
import type { FileClient } from "./transfer.js";

const MINUTE = 60_000;

/** File `n` belongs to message `n`. Each call gives new addresses. */
class Server extends Emitter<Told> {
  readonly endpoint = { urls: ["https://chat.example/prefix"] };
  readonly calls: string[][] = [];
  readonly cache = new FileCache(this as unknown as FileClient);
  validMs = 60 * MINUTE;
  isDown = false;

  async call(_: unknown, { ids }: { ids: string[] }): Promise<unknown> {
    if (this.isDown) throw new StentorError(refusal("UNAVAILABLE", "", true));
    const [grant, urlExpiresMs] = [this.calls.push(ids), BigInt(Date.now() + this.validMs)];
    const known = ids.filter((id) => id !== "deleted");
    return {
      files: known.map((id) => create(FileSchema, { id, seq: BigInt(id), url: `files/${id}?${grant}`, urlExpiresMs })),
    };
  }

  watch(id: string): () => void {
    return this.cache.watch("c", id, () => {});
  }

  shown(id: string): string {
    const value = this.cache.get("c", id);
    return value.state === "ready" ? value.file.url : value.state;
  }

  tell(event: MessageInitShape<typeof EventSchema>): void {
    this.emit("event", create(EventSchema, event), "c");
  }

  reconnect(): void {
    this.emit("status", { state: "online", gateway: "g", transport: "websocket", upToDate: false });
  }
}

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test("files that appear together are loaded together", async () => {
  const server = new Server();
  for (let id = 1; id <= 60; id++) for (const _ of [1, 2]) server.watch(String(id));
  server.watch("deleted");
  await vi.advanceTimersByTimeAsync(1);
  expect(server.calls.map((ids) => ids.length)).toEqual([50, 11]);
  expect(["1", "deleted"].map((id) => server.shown(id))).toEqual(["https://chat.example/prefix/files/1?1", "gone"]);
});

test("an address is renewed before it expires, while it is watched", async () => {
  const server = new Server();
  const stop = server.watch("1");
  await vi.advanceTimersByTimeAsync(54 * MINUTE);
  expect(server.shown("1")).toMatch(/\?1$/);
  server.isDown = true;
  await vi.advanceTimersByTimeAsync(2 * MINUTE);
  expect(server.shown("1")).toMatch(/\?1$/);
  server.isDown = false;
  await vi.advanceTimersByTimeAsync(MINUTE);
  expect(server.shown("1")).toMatch(/\?2$/);
  stop();
  await vi.advanceTimersByTimeAsync(600 * MINUTE);
  expect(server.calls).toHaveLength(2);
});

test("an address that ends with its token causes no loop, and is renewed by the next connection", async () => {
  const server = new Server();
  server.validMs = 1_000;
  server.watch("1");
  await vi.advanceTimersByTimeAsync(MINUTE / 2);
  expect(server.calls).toHaveLength(1);
  server.reconnect();
  await vi.advanceTimersByTimeAsync(1);
  expect(server.shown("1")).toMatch(/\?2$/);
});

test("an edit keeps files, and deletion and erasure drop them", async () => {
  const server = new Server();
  const changes = [
    { seq: 4n, aboutSeq: 1n, relation: Relation.EDIT },
    { seq: 5n, aboutSeq: 2n, relation: Relation.DELETED },
    { seq: 6n, erasure: { contents: [3n] } },
  ];
  const ids = ["1", "2", "3"];
  for (const id of ids) server.watch(id);
  await vi.advanceTimersByTimeAsync(1);
  for (const change of changes) server.tell(change);
  expect(ids.map((id) => server.cache.get("c", id).state)).toEqual(["ready", "gone", "gone"]);
  const after = changes.map((change, at) =>
    relate(create(EventSchema, { seq: BigInt(at + 1), files: [{ id: "f" }] }), create(EventSchema, change), "ann"),
  );
  expect(after.map(({ files }) => files.length)).toEqual([1, 0, 0]);
});
