import { create, fromBinary } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { refusal } from "../error.js";
import { SendRefusedSchema, SendSchema, SentSchema, WelcomeSchema } from "../gen/stentor/v1/client_pb.js";
import { Draws } from "./backoff.js";
import { Sends } from "./sends.js";

const FRAME_PREFIX_BYTES = 5;

// 300 messages per second for 20 s at a gateway that accepts 100, which then recovers.
test.each([1, 200])(
  "under overload few sends are repeated, and all arrive in order in %i conversations",
  (count) => {
    const wakes = new Map<string, number>();
    const sends = new Sends(new Draws(5n), [], (at, conversation) => wakes.set(conversation, at));
    sends.opened(0, create(WelcomeSchema, { maxInFlight: 1_024, maxFrameBytes: 1_024 }));
    const last = new Map<string, bigint>();
    let [attempts, accepted, capacity] = [0, 0, 0];
    for (let tick = 0; tick < 2_600; tick++) {
      const [now, frames] = [tick * 10, [] as Uint8Array[]];
      capacity = tick < 2_000 ? Math.min(capacity + 1, 10) : 10_000;
      for (let n = 3 * tick; n < Math.min(3 * tick + 3, 6_000); n++) {
        const conversation = String(n % count);
        sends.push(now, create(SendSchema, { conversation, sentAtMs: BigInt(Math.floor(n / count)) }), "");
        sends.state(now, conversation, 0n);
      }
      for (const [conversation, at] of wakes)
        if (at <= now && wakes.delete(conversation)) sends.settle(now, conversation);
      sends.write(now, frames);
      attempts += frames.length;
      for (const frame of frames) {
        const { conversation, sendNo, sentAtMs } = fromBinary(SendSchema, frame.subarray(FRAME_PREFIX_BYTES));
        if (!capacity) {
          sends.answered(
            now,
            create(SendRefusedSchema, { conversation, sendNo, refusal: refusal("OVERLOADED", "", true) }),
          );
          continue;
        }
        if (sentAtMs !== (last.get(conversation) ?? 0n)) expect.unreachable(`${sendNo} is out of order`);
        last.set(conversation, sendNo);
        [accepted, capacity] = [accepted + 1, capacity - 1];
        sends.answered(now, create(SentSchema, { conversation, sendNo }));
      }
      if (tick === 1_999) expect(accepted).toBeGreaterThan(1_400);
    }
    expect(accepted).toBe(6_000);
    expect(attempts).toBeLessThan(7_000);
  },
  60_000,
);
