import { expect, test } from "vitest";
import { createPools } from "./slots.js";

test.for([
  { limit: undefined, senders: 1, inFlight: 101 },
  { limit: undefined, senders: 1_000, inFlight: 612 },
  { limit: 100, senders: 1_000, inFlight: 100 },
])("a burst of 2,000 sends has a bounded number in flight (%o)", async ({ limit, senders, inFlight }) => {
  const { userSends } = createPools(limit);
  const burst = Array.from({ length: 2_000 }, (_, at) => userSends.acquire(`user${at % senders}`, 1));
  expect((await Promise.all(burst)).filter(Boolean)).toHaveLength(inFlight);
});
