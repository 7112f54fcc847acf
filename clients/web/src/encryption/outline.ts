// The inbox without content, which needs no decryption. The request does not pass the WebAssembly module, so nothing in the
// response that the server could have forged as a user's text is kept.

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { Conversations, InboxRequestSchema, InboxResponseSchema } from "../gen/stentor/v1/api_pb.js";
import type { Result } from "../session/types.js";
import { ask, type Caller } from "./requests.js";

/** No server has this method. `stores/inbox-outline.ts` calls it. */
export const OUTLINE = "/stentor.v1.Conversations/InboxOutline";

/** Without a `session`, the outline is empty. */
export async function readOutline(
  session: Caller | undefined,
  request: Uint8Array,
  signal: AbortSignal,
): Promise<Result> {
  const query = fromBinary(InboxRequestSchema, request);
  const page = session && (await ask(session, Conversations.method.inbox, query, signal));
  const entries = page?.entries.map(({ conversation, activityMs }) => {
    if (conversation?.view) conversation.view.draft = "";
    return { conversation, activityMs };
  });
  return { case: "rpc", value: toBinary(InboxResponseSchema, create(InboxResponseSchema, { entries })) };
}
