// Client frames in binary WebSocket messages.

import { Link, type Opener, opening, PATH } from "./link.js";

/** A gateway takes no longer message; frames may be cut anywhere. */
const MESSAGE_BYTES = 64 * 1024;

class SocketLink extends Link {
  readonly transport = "websocket";

  constructor(
    url: string,
    private readonly socket: WebSocket,
  ) {
    super(url);
    socket.binaryType = "arraybuffer";
    socket.onmessage = ({ data }) => {
      if (typeof data === "string") this.end("the gateway has sent text");
      else this.onBytes(new Uint8Array(data));
    };
    socket.onclose = ({ code }) => this.end(`the WebSocket was closed (${code})`);
  }

  write(bytes: Uint8Array<ArrayBuffer>): void {
    for (let at = 0; at < bytes.length; at += MESSAGE_BYTES) this.socket.send(bytes.subarray(at, at + MESSAGE_BYTES));
  }

  protected release(): void {
    this.socket.close();
  }
}

export function webSockets(make: (url: string) => WebSocket): Opener {
  return async (url, signal) => {
    // Older versions of React Native lack `throwIfAborted`.
    if (signal.aborted) throw signal.reason;
    const socket = make(url.replace(/^http/, "ws") + PATH);
    const opened = new Promise((resolve, reject) => {
      socket.onopen = resolve;
      // Node tells why, browsers do not.
      socket.onerror = (event) => reject(new Error((event as ErrorEvent).message ?? "no WebSocket could be opened"));
    });
    await opening(opened, signal, () => socket.close());
    return new SocketLink(url, socket);
  };
}
