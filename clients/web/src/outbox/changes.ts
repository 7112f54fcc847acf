// Edits, deletions and reactions as pending sends. So they share the store, the order and the tabs of other sends.

import { fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { checked } from "../calls.js";
import type { Message } from "../core.js";
import { QUEUED_CHANGE } from "../device/kept.js";
import { Messages } from "../gen/stentor/v1/api_pb.js";
import type { DeleteRequest, EditRequest, ReactRequest, Send } from "../gen/stentor/v1/client_pb.js";

export type Change =
  /** `pending` is the client id of a message that had no seq when it was edited. */
  | { type: "edit"; request: EditRequest; pending?: string }
  | { type: "delete"; request: DeleteRequest }
  | { type: "react"; request: ReactRequest };

export type ChangeFields<Type extends Change["type"]> = MessageInitShape<(typeof Messages.method)[Type]["input"]>;

/** The message that stands for a change. Throws for malformed fields. */
export function messageOfChange<Type extends Change["type"]>(
  type: Type,
  fields: ChangeFields<Type>,
  pending?: string,
): Message {
  const { input } = Messages.method[type];
  const request = checked(input, fields);
  return {
    kind: QUEUED_CHANGE,
    contentType: `queued/${type}`,
    clientId: request.clientId,
    body: toBinary(input, request),
    fields: pending ? { pending } : {},
  };
}

/** The change that a pending send stands for; undefined for a message. */
export function changeOf({ kind, contentType, body, clientId, fields }: Send): Change | undefined {
  const type = (["edit", "delete", "react"] as const).find((type) => contentType === `queued/${type}`);
  if (kind !== QUEUED_CHANGE || !type) return undefined;
  try {
    return { type, request: { ...fromBinary(Messages.method[type].input, body), clientId }, ...fields } as Change;
  } catch {
    return undefined;
  }
}

/** `send` with the seq of its message, if it is an edit of the pending message with this client id. */
export function withSeqOf(send: Send, clientId: string, seq: bigint): Send {
  const change = send.fields.pending === clientId ? changeOf(send) : undefined;
  if (change?.type !== "edit") return send;
  return { ...send, body: toBinary(Messages.method.edit.input, { ...change.request, seq }) };
}
