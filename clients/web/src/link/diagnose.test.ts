import { expect, test } from "vitest";
import { refusal } from "../error.js";
import { blameClock } from "./diagnose.js";

const tokenFor = (seconds: number): string => `e30.${btoa(JSON.stringify({ exp: Date.now() / 1_000 + seconds }))}.x`;

test("a clock is blamed only if the token is valid by this device's, or not valid yet", () => {
  const expired = refusal("TOKEN_EXPIRED", "the token has expired");
  expect(blameClock(expired, tokenFor(3_600))?.reason).toBe("CLOCK_WRONG");
  for (const token of [tokenFor(30), tokenFor(-3_600), "nonsense"]) expect(blameClock(expired, token)).toBeUndefined();
  expect(blameClock(refusal("TOKEN_REVOKED", "the token was revoked"), tokenFor(3_600))).toBeUndefined();
  const early = refusal("UNAUTHENTICATED", "the token is not valid yet: its `nbf` lies in the future");
  expect(blameClock(early, tokenFor(3_600))?.cause).toMatch(/issuer's or the cluster's clock/);
});
