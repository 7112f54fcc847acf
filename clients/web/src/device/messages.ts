// What clients and their device say to each other. The device may live in another tab, so all of it is plain data.

import type { Send, Signal } from "../gen/stentor/v1/client_pb.js";
import type { Refusal } from "../gen/stentor/v1/event_pb.js";
import type { Status } from "../options.js";
import type { Call, News, Watched } from "../session/types.js";

/** What one client wants of the device that it shares. */
export interface Wishes extends Watched {
  /** None: the application does not say. */
  foreground?: boolean;
}

export type Command =
  /** A client has come, and is told how things stand. */
  | { type: "join" }
  /** Without wishes: the client has gone. */
  | { type: "wishes"; client: string; wishes?: Wishes }
  | { type: "send"; ticket: string; send: Send }
  | { type: "request"; ticket: string; call: Call }
  | { type: "cancel"; ticket: string }
  | { type: "subscribe"; client: string; conversation: string; after: bigint | "head" | "cursor" }
  | { type: "unsubscribe"; conversation: string }
  | { type: "cursors"; conversation: string; delivered: bigint; read: bigint }
  | { type: "signal"; signal: Signal }
  /** The machine has slept, or its network has changed. */
  | { type: "wake" }
  /** Ends the device for all of its clients, and empties its store. */
  | { type: "signOut" };

export type Notice =
  | News
  | { type: "status"; status: Status }
  | { type: "queued"; ticket: string; send: Send }
  /** All sends without an answer. */
  | { type: "outbox"; sends: [ticket: string, send: Send][] }
  /** The stream begins anew, as this client has asked; without a client, for all. */
  | { type: "subscribed"; client?: string; conversation: string }
  | { type: "skipped"; conversation: string; head: bigint }
  | { type: "read"; conversation: string; seq: bigint }
  | { type: "error"; refusal: Refusal };

/** A client's way to its device. */
export interface Port {
  post(command: Command): void;
  close(): Promise<void>;
}
