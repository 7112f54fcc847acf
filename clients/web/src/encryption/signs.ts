// How a device whose encryption has not started notices an encrypted conversation.

import { fromBinary } from "@bufbuild/protobuf";
import { InboxResponseSchema } from "../gen/stentor/v1/api_pb.js";
import { HistoryRequestSchema, type HistoryResponse, HistoryResponseSchema } from "../gen/stentor/v1/client_pb.js";
import { type Event, Relation } from "../gen/stentor/v1/event_pb.js";
import type { Call, Result } from "../session/types.js";
import { readItem } from "../wire/record.js";

export function isOfEncryption({ epoch, relation }: Event): boolean {
  return epoch > 0n || relation === Relation.ENCRYPTION_ENABLED;
}

/** Whether only the device's encryption can make this request. */
export function needsEncryption(call: Call): boolean {
  if (call.case === "create") return call.value.encrypted;
  return call.case === "rpc" && /^\/stentor\.(device\.v1\.|v1\.Encryption\/Enable$)/.test(call.value.method);
}

/** Whether a request can have content, in a form whose conversation is not looked at here. */
export function hidesContent(call: Call): boolean {
  const methods = /^\/stentor\.v1\.(Search\/|Messages\/(Send|Signal|Edit|React|Vote|Schedule)$)/;
  return call.case === "schedule" || (call.case === "rpc" && methods.test(call.value.method));
}

/** Whether the response to a read tells of an encrypted conversation. `key` is that of the conversation's records. */
export function showsEncryption(call: Call, result: Result, key: (conversation: string) => number): boolean {
  const inPage = (conversation: string, { items }: HistoryResponse): boolean =>
    items.some((item) => isOfEncryption(readItem(item, key(conversation))));
  if (result.case === "show") return result.value.encrypted;
  if (result.case === "list") return result.value.conversations.some(({ encrypted }) => encrypted);
  if (call.case === "history" && result.case === "history") return inPage(call.value.conversation, result.value);
  if (call.case !== "rpc" || result.case !== "rpc") return false;
  if (call.value.method === "/stentor.v1.Conversations/Inbox")
    return fromBinary(InboxResponseSchema, result.value).entries.some(({ conversation }) => conversation?.encrypted);
  // A tab of 0.4.0 sends a filtered request this way.
  if (call.value.method !== "/stentor.v1.Messages/History") return false;
  const { conversation } = fromBinary(HistoryRequestSchema, call.value.request);
  return inPage(conversation, fromBinary(HistoryResponseSchema, result.value));
}
