import "fake-indexeddb/auto";
import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { SendSchema } from "../gen/stentor/v1/client_pb.js";
import { Kept } from "./kept.js";
import { IndexedDbStore, type Store } from "./store.js";

async function open(store: Store, errors: unknown[]): Promise<Kept> {
  const kept = new Kept(store, (error) => void errors.push(error));
  await kept.load();
  return kept;
}

test("sends come back in their order over several visits, and a damaged entry costs no other", async () => {
  const [store, errors] = [new IndexedDbStore("visits"), []];
  for (const tickets of ["zyx", "cb"]) {
    const kept = await open(store, errors);
    for (const ticket of tickets) kept.putSend(ticket, create(SendSchema, { text: ticket }));
    kept.removeSend("y");
    kept.raiseCursor("tea", BigInt(tickets.length));
    kept.transport = "websocket";
    await kept.close();
  }
  await store.save(
    new Map([
      ["send/a", "{"],
      ["cursor/b", "x"],
    ]),
  );
  const kept = await open(store, errors);
  expect([...kept.sends.values()].map(({ send }) => send.text)).toEqual([..."zxcb"]);
  expect([[...kept.cursors], kept.transport, errors.length]).toEqual([[["tea", 3n]], "websocket", 2]);
});

test("a store that fails is told of, and the send still waits", async () => {
  const errors: unknown[] = [];
  const kept = await open({ load: () => Promise.reject("denied"), save: () => Promise.reject("full") }, errors);
  kept.putSend("a", create(SendSchema));
  await kept.close();
  expect([errors, kept.sends.size]).toEqual([["denied", "full"], 1]);
});
