// What the parts of the encryption layer share.

import type { Pipe } from "../device/layer.js";
import type { Backlog } from "./backlog.js";
import type { Engine } from "./engine.js";
import type { RetryState } from "./requests.js";

/** The content type of an encrypted signal or upload. */
export const ENCRYPTED = "application/vnd.stentor.encrypted";

/** `down` leads to the session, and `up` to the clients. */
export interface Link extends Pipe, RetryState {
  readonly engine: Engine;
  readonly backlog: Backlog;
  /** When the present connection began, by the gateway's clock. */
  connectedMs: bigint;
  /** As the gateway has verified it. */
  readonly app: string;
  /** Rejects with `Refused`. */
  isEncrypted(conversation: string): Promise<boolean>;
}
