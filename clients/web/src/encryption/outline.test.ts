import { create, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { InboxResponseSchema } from "../gen/stentor/v1/api_pb.js";
import { responseOf } from "../rpc.js";
import { readOutline } from "./outline.js";

test("the outline has no text that the server could have forged", async () => {
  const forged = { content: { case: "text", value: "forged" } } as const;
  const conversation = { conversation: "tea", details: { title: "Tea" }, view: { draft: "forged" } };
  const page = create(InboxResponseSchema, { entries: [{ conversation, lastMessage: forged, lastCall: forged }] });
  const session = { call: async () => ({ case: "rpc", value: toBinary(InboxResponseSchema, page) }) as const };
  const result = await readOutline(session, new Uint8Array(), new AbortController().signal);
  expect(responseOf(InboxResponseSchema, result).entries[0]?.conversation?.details?.title).toBe("Tea");
  expect(new TextDecoder().decode(result.value as Uint8Array)).not.toContain("forged");
});
