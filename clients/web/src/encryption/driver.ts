// Questions to the device's encryption, for the SDK's files and calls. They work in every tab.

import type { Core } from "../core.js";
import { type CallKey, Driver } from "../gen/stentor/device/v1/device_pb.js";

export async function isEncrypted(client: Pick<Core, "call">, conversation: string): Promise<boolean> {
  return (await client.call(Driver.method.isEncrypted, { conversation })).encrypted;
}

/** The key of a call's media in the present epoch. */
export function callKey(client: Pick<Core, "call">, conversation: string, call: bigint): Promise<CallKey> {
  return client.call(Driver.method.getCallKey, { conversation, call });
}
