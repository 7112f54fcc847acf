import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { ShardStatusSchema, type StatusResponse, StatusResponseSchema } from "@stentor/client/api";
import { expect, test } from "vitest";
import { health, KEPT, lagOf, nextPicture } from "./picture.js";

function status(change: Omit<MessageInitShape<typeof ShardStatusSchema>, "$typeName"> = {}): StatusResponse {
  const replicas = [{ broker: "a" }, { broker: "b" }];
  const shard = { shard: 1, leader: "a", quorum: true, settled: true, voters: ["a", "b"], replicas, ...change };
  return create(StatusResponseSchema, { shards: [shard] });
}

test("what does not answer is not healthy", () => {
  expect(health(status()).tone).toBe("good");
  expect(health(status({ replicas: [{ broker: "a" }] }))).toEqual({ tone: "warn", text: "1 shard degraded" });
  expect(health(status({ quorum: false }))).toEqual({ tone: "bad", text: "1 shard without a leader" });
});

test("a replica that was asked after its leader has no negative lag", () => {
  const replicas = [
    { broker: "a", appliedIndex: 7n },
    { broker: "b", appliedIndex: 12n },
  ];
  const shard = create(ShardStatusSchema, { lastLogIndex: 10n, replicas });
  expect(["a", "b", "c"].map((broker) => lagOf(shard, broker))).toEqual([3, 0, undefined]);
});

test("a shard that comes back does not count its whole log as new", () => {
  const lost = nextPicture(undefined, status({ quorum: false }), 0);
  const back = nextPicture(lost, status({ lastLogIndex: 9_000n }), 1_000);
  expect(back.rates.size).toBe(0);
  expect(back.changes.map(({ text }) => text)).toEqual(["Shard 1 is led by a"]);
  expect(nextPicture(back, status({ lastLogIndex: 9_100n }), 3_000).rates.get(1)).toBe(50);
});

test("a split shows while it is under way, and once as a change", () => {
  expect(health(status({ splittingInto: 2 }))).toEqual({ tone: "warn", text: "1 shard splitting" });
  const child = status({ shard: 2, parent: 1 });
  const after = nextPicture(nextPicture(nextPicture(undefined, status(), 0), child, 1), child, 2);
  expect(after.changes.map(({ text }) => text)).toEqual(["Shard 2 was split off shard 1"]);
});

test("a page that stays open keeps a bounded past", () => {
  let picture = nextPicture(undefined, status(), 0);
  for (let n = 1; n < 3 * KEPT; n++) picture = nextPicture(picture, status({ quorum: n % 2 === 0 }), n);
  expect([picture.totals.length, picture.changes.length]).toEqual([KEPT, KEPT]);
});
