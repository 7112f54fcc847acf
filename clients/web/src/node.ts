// The same for Node, which has no WebTransport, and whose WebSockets can be told a certificate authority.

import Socket from "ws";
import { Client as AnyClient } from "./client.js";
import { failure } from "./error.js";
import { consumeFeed as consumeAnywhere, type FeedHandler, type FeedOptions } from "./feed.js";
import { nodeHttp } from "./files/node.js";
import type { ClientOptions as AnyOptions } from "./options.js";
import { MAX_FRAME_BYTES } from "./wire/frames.js";

export { FileRowStore } from "./encryption/file-rows.js";
export * from "./index.js";

export interface ClientOptions extends AnyOptions {
  /** The cluster's certificate authority as PEM. Without it, Node's own are trusted. */
  ca?: string;
}

export class Client extends AnyClient {
  constructor({ ca, ...options }: ClientOptions) {
    if (options.encryption && !Object(options.encryption).store && !("indexedDB" in globalThis))
      throw failure("MALFORMED", "in Node, `encryption` needs a `store`, such as a `FileRowStore`");
    const webSocket = (url: string): WebSocket =>
      new Socket(url, { ca, maxPayload: 4 * MAX_FRAME_BYTES }) as unknown as WebSocket;
    super({ webSocket, http: nodeHttp(ca), ...options });
  }
}

/** The same as in browsers. `ca` is the cluster's certificate authority as PEM. */
export function consumeFeed({ ca, ...options }: FeedOptions & { ca?: string }, handle: FeedHandler): Promise<void> {
  return consumeAnywhere({ http: nodeHttp(ca), ...options }, handle);
}
