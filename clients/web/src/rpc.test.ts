import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { expect, test, vi } from "vitest";
import { Calls } from "./calls.js";
import {
  Conversations,
  ListDevicesRequestSchema,
  ListDevicesResponseSchema,
  Messages,
  Users,
} from "./gen/stentor/v1/api_pb.js";
import * as pb from "./gen/stentor/v1/client_pb.js";
import { invoke } from "./rpc.js";
import type { Call, Result } from "./session/types.js";

/** The attempts of a call whose first response is lost, and what it returns. */
async function lostOnce<T>(result: Result, call: (calls: Calls) => Promise<T>): Promise<[Call[], T]> {
  vi.useFakeTimers();
  const attempts: Call[] = [];
  const calls: Calls = new Calls((command) => {
    if (command.type !== "request") return true;
    const isFirst = attempts.push(structuredClone(command.call)) === 1;
    setTimeout(() => (isFirst ? calls.lost(command.ticket) : calls.answered(command.ticket, result)));
    return true;
  }, 5_000);
  try {
    return [attempts, (await Promise.all([call(calls), vi.runAllTimersAsync()]))[0]];
  } finally {
    vi.useRealTimers();
  }
}

const SCHEDULED: Result = { case: "scheduled", value: create(pb.ScheduleResponseSchema, { id: 7n }) };

test.each([
  [Messages.method.schedule, "schedule", SCHEDULED],
  [Conversations.method.createLink, "createLink", { case: "link", value: create(pb.CreateLinkResponseSchema) }],
  [
    Conversations.method.removeParticipant,
    "remove",
    { case: "participant", value: create(pb.ParticipantResponseSchema) },
  ],
] as const)("a keyed call is repeated with the same generated key: %#", async (method, field, result) => {
  const [attempts, response] = await lostOnce(result, (calls) =>
    invoke(calls, method as typeof Messages.method.schedule, {}),
  );
  expect(attempts).toEqual([attempts[0], attempts[0]]);
  expect(attempts[0]).toMatchObject({ case: field, value: { clientId: expect.stringMatching(/^.{16,64}$/) } });
  expect(response).toBe(result.value);
});

test("the caller's own key is kept", async () => {
  const [attempts] = await lostOnce(SCHEDULED, (calls) => invoke(calls, Messages.method.schedule, { clientId: "k" }));
  expect(attempts).toMatchObject([{ value: { clientId: "k" } }, { value: { clientId: "k" } }]);
});

test("a method without a field of its own travels as an rpc", async () => {
  const listed = create(ListDevicesResponseSchema, { devices: [{ device: "phone" }] });
  const result: Result = { case: "rpc", value: toBinary(ListDevicesResponseSchema, listed) };
  const [[call], response] = await lostOnce(result, (calls) =>
    invoke(calls, Users.method.listDevices, { user: "ann" }),
  );
  if (call?.case !== "rpc") throw new Error(`sent as ${call?.case}`);
  expect(call.value.method).toBe("/stentor.v1.Users/ListDevices");
  expect(fromBinary(ListDevicesRequestSchema, call.value.request).user).toBe("ann");
  expect(response).toEqual(listed);
});

test.each<Result>([SCHEDULED, { case: "rpc", value: Uint8Array.of(0xff) }])(
  "a wrong response is an error: %#",
  async (result) => {
    const listing = lostOnce(result, (calls) => invoke(calls, Users.method.listDevices, {}));
    await expect(listing).rejects.toMatchObject({ reason: "DAMAGED" });
  },
);
