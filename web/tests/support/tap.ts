// A proxy in front of a test's gateway that keeps what clients send: after TLS, and with WebSocket frames unmasked.

import { readFileSync } from "node:fs";
import { connect, createServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import * as tls from "node:tls";
import type { Cluster } from "./cluster.js";
import { listen } from "./loopback.js";

export class Tap {
  readonly #streams: Buffer[][] = [];
  readonly #sockets = new Set<Socket>();
  readonly #servers: Server[] = [];
  #cuts = false;
  /** For browsers and Node. */
  url = "";
  /** For `--server`. Nothing answers QUIC there, so WebSocket wins the race. */
  address = "";

  static async open(cluster: Cluster): Promise<Tap> {
    const [tap, host, port] = [new Tap(), "127.0.0.1", Number(new URL(cluster.url()).port)];
    const [cert, key, ca] = ["gateway-1.pem", "gateway-1.key", "ca.pem"].map((it) =>
      readFileSync(join(cluster.dir, "pki", it)),
    );
    const plain = createServer((client) => tap.#pass(client, connect(port, host)));
    const secure = tls.createServer({ cert, key, ALPNProtocols: ["h2", "http/1.1"] }, (client) =>
      tap.#pass(client, tls.connect({ host, port, ca, ALPNProtocols: [client.alpnProtocol || "http/1.1"] })),
    );
    tap.#servers.push(plain, secure);
    tap.url = `http://${host}:${await listen(plain)}`;
    tap.address = `${host}:${await listen(secure)}`;
    return tap;
  }

  get bytes(): Buffer {
    return Buffer.concat(this.#streams.map((chunks) => unmasked(Buffer.concat(chunks))));
  }

  /** The gateway gets the next bytes of a client, and that client gets no response. */
  cutAfterNextBytes(): void {
    this.#cuts = true;
  }

  close(): void {
    for (const server of this.#servers) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #pass(client: Socket, gateway: Socket): void {
    const chunks: Buffer[] = [];
    this.#streams.push(chunks);
    client.on("data", (chunk: Buffer) => {
      chunks.push(chunk);
      if (this.#cuts) queueMicrotask(() => client.destroy() && gateway.end());
      this.#cuts = false;
    });
    for (const [from, to] of [
      [client, gateway],
      [gateway, client],
    ] as const) {
      this.#sockets.add(from.setNoDelay());
      from.on("error", () => to.destroy()).pipe(to);
    }
  }
}

function unmasked(stream: Buffer): Buffer {
  const upgrade = stream.toString("latin1").search(/upgrade: websocket/i);
  if (upgrade < 0) return stream;
  let at = stream.indexOf("\r\n\r\n", upgrade) + 4;
  const parts: Uint8Array[] = [stream.subarray(0, at)];
  while (at + 6 <= stream.length) {
    const short = stream.readUInt8(at + 1) & 127;
    const mask = at + (short === 127 ? 10 : short === 126 ? 4 : 2);
    if (mask + 4 > stream.length) break;
    const length = short === 127 ? stream.readUInt32BE(at + 6) : short === 126 ? stream.readUInt16BE(at + 2) : short;
    at = mask + 4 + length;
    parts.push(stream.subarray(mask + 4, at).map((byte, index) => byte ^ stream.readUInt8(mask + (index % 4))));
  }
  return Buffer.concat(parts);
}

/** The words that are in the bytes, as they are or in base64 at any offset. */
export function found(bytes: Buffer, words: string[]): string[] {
  const encoded = (word: string, skip: number): string => Buffer.from(word.slice(skip)).toString("base64").slice(0, -4);
  return words.filter((word) =>
    [word, ...[0, 1, 2].map((skip) => encoded(word, skip))].some((it) => bytes.includes(it)),
  );
}
