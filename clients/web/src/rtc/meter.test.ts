// Speech and quality from statistics.

import { expect, test } from "vitest";
import { bestOf, Meter, nextSpeaker } from "./meter.js";

test("speech outlasts a short pause, but not audio that has stopped arriving", () => {
  const meter = new Meter();
  const speaks = [
    [0, 1],
    [0.25, 2],
    [0.25, 3],
    [0.25, 3],
    [0.25, 3],
  ].map(([totalAudioEnergy, totalSamplesDuration]) => {
    meter.sample([{ type: "inbound-rtp", kind: "audio", audioLevel: 0.5, totalAudioEnergy, totalSamplesDuration }]);
    return meter.heard.level;
  });
  expect(speaks).toEqual([0, 0.5, 0.5, 0.5, 0]);
});

test("quality follows recent loss and the round trip", () => {
  const [meter, total] = [new Meter(), { packetsReceived: 0, packetsLost: 0 }];
  const after = (lostOf100: number, roundTripTime: number): string => {
    for (let n = 0; n < 30; n++) {
      total.packetsReceived += 100 - lostOf100;
      total.packetsLost += lostOf100;
      meter.sample([
        { type: "inbound-rtp", ...total },
        { type: "remote-inbound-rtp", kind: "audio", roundTripTime },
      ]);
    }
    return meter.quality;
  };
  expect(meter.quality).toBe("unknown");
  expect([after(20, 0), after(4, 0), after(0, 0), after(0, 0.4), after(0, 1)].join()).toBe("poor,fair,good,fair,poor");
  expect([bestOf(["poor", "good"]), bestOf(["unknown", "poor"]), bestOf([])]).toEqual(["good", "poor", "unknown"]);
});

test("the active speaker changes only in a pause, or by leaving", () => {
  const next = (levels: Record<string, number>): unknown => nextSpeaker("a", new Map(Object.entries(levels)));
  expect(next({ a: 0.1, b: 0.9 })).toBe("a");
  expect(next({ a: 0, b: 0.2, c: 0.5 })).toBe("c");
  expect(next({ a: 0, b: 0 })).toBe("a");
  expect(next({ b: 0 })).toBeUndefined();
});
