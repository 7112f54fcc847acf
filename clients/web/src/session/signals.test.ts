// Signals that a session must not send.

import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { SignalSchema, WelcomeSchema } from "../gen/stentor/v1/client_pb.js";
import { Session } from "./session.js";

/** Whether the signal is written, or else the reason that is reported. */
function fateOf(signal: MessageInitShape<typeof SignalSchema>, isConnected = true): unknown {
  const session = new Session({ agent: "", onlyListed: true, creditBytes: 1, seed: 0n });
  session.connected(0, "", new Uint8Array());
  const welcome = toBinary(WelcomeSchema, create(WelcomeSchema, { version: 1, maxFrameBytes: 99 }));
  if (isConnected) session.receive(0, Uint8Array.of(welcome.length + 1, 0, 0, 0, 64, ...welcome));
  session.write(0);
  session.signal(create(SignalSchema, signal));
  const [refused] = session.outputs.flatMap((output) => (output.type === "signalRefused" ? output.refused : []));
  return session.write(0).length > 0 || refused?.refusal?.reason;
}

test("a signal needs a connection and must fit into a frame, and only one with an id hears of its refusal", () => {
  expect(fateOf({ toUser: "bob", id: 1n })).toBe(true);
  expect(fateOf({ body: new Uint8Array(100), id: 1n })).toBe("BODY_TOO_LARGE");
  expect(fateOf({ body: new Uint8Array(100) })).toBeUndefined();
  expect(fateOf({ id: 1n }, false)).toBe("UNAVAILABLE");
});
