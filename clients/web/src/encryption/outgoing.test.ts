// What an encrypted send reports after an attempt without a response.

import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { SendSchema } from "../gen/stentor/v1/client_pb.js";
import type { Link } from "./link.js";
import { Outgoing } from "./outgoing.js";
import { refused, UNKNOWN } from "./requests.js";

test.each([
  [[UNKNOWN, "UNKNOWN_FILE"], true],
  [[UNKNOWN, "EMPTY_BODY"], false],
  [["UNKNOWN_FILE"], false],
])("after the refusals %j, `maybeDone` is %j", async (reasons, maybeDone) => {
  const left = [...reasons];
  const send = (): Promise<never> => Promise.reject(refused(left.shift() ?? "", "", left.length > 0));
  const engine = { isWanted: true, need: async () => ({ send }) };
  const notice = await new Promise((up) => {
    const link = { engine, up, closed: new AbortController().signal, isEncrypted: async () => true };
    new Outgoing(link as unknown as Link, "tea").push("1", create(SendSchema));
  });
  expect(notice).toMatchObject({ answer: { refusal: { reason: reasons.at(-1) }, maybeDone } });
});
