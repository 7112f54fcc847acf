// Layers between a device and its session: the outbox, the offline cache and encryption, in this order. They run in the tab that
// has the device.

import type { Core } from "../core.js";
import type { Send } from "../gen/stentor/v1/client_pb.js";
import type { ClientOptions, Identity } from "../options.js";
import type { Upload } from "../outbox/uploads.js";
import type { Output } from "../session/types.js";
import type { Command, Notice } from "./messages.js";

/**
 * What goes towards the session. A send has its client id, below the outbox also `firstTryMs`, and comes only after a welcome.
 * It needs one `answered`, and a request one `response` or `lost`. A layer can make its own requests under new tickets.
 */
export type Down =
  | Extract<Command, { type: "request" | "cancel" | "signal" | "cancelSend" }>
  | { type: "send"; ticket: string; send: Send }
  /** The user has read up to here. */
  | { type: "read"; conversation: string; seq: bigint }
  /** The conversation's stream begins anew or ends: a layer drops the events that it holds back. */
  | { type: "restart"; conversation: string };

/** What goes towards the clients: the session's outputs, each `status` (before its `welcome`), and a layer's own notices. */
export type Up = Output | Notice;

export interface Pipe {
  down(command: Down): void;
  up(notice: Up): void;
}

/** A layer passes on what it does not handle. It can do so later, but in order within a conversation. */
export interface Layer extends Pipe {
  /** Of the uppermost layer: stores the files of a send that follows. It does not reject. */
  keep?(uploads: Map<string, Upload>): Promise<void>;
  /** Returns when nothing is written any more. After a sign-out, `erase` follows. */
  close(): Promise<void>;
}

/** A session that ends with one of these has lost its right to the stored content. */
export const REVOKED: string[] = ["TOKEN_REVOKED", "UNKNOWN_DEVICE"];

export interface DeviceSetup {
  /** The client of this tab. Its calls pass all layers. */
  client: Core;
  /** With a source of tokens that checks their identity. */
  options: ClientOptions;
  /** As the token names it. Each welcome has the verified one, whose `app` can differ. */
  identity: Identity;
  /** Of the device's database and lock. A layer names its own database `${name}/…`. */
  name: string;
}

/** `down` leads to the next layer below, and `up` to the next one above. Both can be called at any time. */
export interface LayerContext extends DeviceSetup, Pipe {
  /** The device's pending sends, by ticket. */
  sends: ReadonlyMap<string, { send: Send }>;
  /** For the outbox, before a first attempt: sets `firstTryMs`, and calls `attempt` once that is stored. The order is kept. */
  stamp(pending: { ticket: string; send: Send }, attempt: (stamped: Send) => void): void;
}

/** The module of a layer. It loads on demand, and the device connects once it is open. */
export interface LayerModule {
  open(context: LayerContext): Layer | Promise<Layer>;
  /** Removes everything that the layer has stored for the device. The layer is closed, or runs in no tab. */
  erase(name: string, options: ClientOptions): Promise<void>;
}

/** The layers that the options ask for, the uppermost first. If one fails to load, the client closes with `NOT_LOADED`. */
export function layersOf({ outbox, offline, encryption }: ClientOptions): (LayerModule | Promise<LayerModule>)[] {
  return [outbox, offline, encryption && loadEncryption()].filter((layer) => !!layer);
}

export function loadEncryption(): Promise<typeof import("../encryption/runtime.js")> {
  return import("../encryption/runtime.js");
}
