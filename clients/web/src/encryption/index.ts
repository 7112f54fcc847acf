// What applications use of end-to-end encryption (docs/features/encryption.md, "TypeScript SDK"). The option
// `encryption` loads the rest.

import type { DescMethodUnary, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import type { Core } from "../core.js";
import { Keys, type WaitingUser } from "../gen/stentor/device/v1/device_pb.js";
import type { Event } from "../gen/stentor/v1/event_pb.js";
import { UNDECRYPTABLE } from "../wire/record.js";

export {
  Keys,
  type ListMembersResponse,
  type Member,
  type Notice as EncryptionNotice,
  type OwnDevice,
  type SafetyNumber,
  type Status as KeyStatus,
  WaitingCause,
  type WaitingUser,
  type Warning,
  WarningKind,
} from "../gen/stentor/device/v1/device_pb.js";
export { type Change as RowChange, MemoryRowStore, type RowStore, type Rows, type Scan as RowScan } from "./rows.js";
export { UNDECRYPTABLE };

const CAUSES = ["NOT_APPROVED", "NOT_A_MEMBER", "MISSED_COMMIT", "INVALID", "FORGED", "NOT_ENCRYPTED"] as const;
export type Cause = (typeof CAUSES)[number];

/** Why this device cannot decrypt a message. It is undefined for all other events. */
export function whyUndecryptable({ contentType, content }: Pick<Event, "contentType" | "content">): Cause | undefined {
  if (contentType !== UNDECRYPTABLE) return undefined;
  const code = content.case === "body" ? new TextDecoder().decode(content.value) : content.value;
  return CAUSES.find((cause) => cause === code) ?? "INVALID";
}

/** Whether a message waits for a user of `listWaiting`. */
export function waitsFor({ seqs }: Pick<WaitingUser, "seqs">, seq: bigint): boolean {
  return seqs.some(({ from, to }) => from <= seq && seq <= to);
}

/** A function for each method of the service `Keys`. */
export type DeviceKeys = {
  readonly [Name in keyof typeof Keys.method]: (
    request?: MessageInitShape<(typeof Keys.method)[Name]["input"]>,
  ) => Promise<MessageShape<(typeof Keys.method)[Name]["output"]>>;
};

/** The keys of the client's device. The client needs the option `encryption`. Changes arrive as its event `encryption`. */
export function keysOf(client: Pick<Core, "call">): DeviceKeys {
  const wrap = (method: DescMethodUnary) => (request?: Record<string, unknown>) => client.call(method, request ?? {});
  return Object.fromEntries(Object.entries(Keys.method).map(([name, method]) => [name, wrap(method)])) as DeviceKeys;
}
