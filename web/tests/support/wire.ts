// A TCP relay in front of a gateway, which counts the bytes towards the client, delays them, and can be cut.

import { connect, createServer, type Socket } from "node:net";
import type { Cluster } from "./cluster.js";
import { listen } from "./loopback.js";

export class Wire {
  url = "";
  /** Towards the client. */
  bytes = 0;
  connections = 0;
  #isCut = false;
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer({ noDelay: true }, (near) => this.#accept(near));

  private constructor(
    private readonly port: number,
    private readonly roundTripMs: number,
  ) {}

  /** It ends with the cluster. A new connection costs one more round trip, as TCP's handshake does. */
  static async open(cluster: Cluster, roundTripMs = 0): Promise<Wire> {
    const wire = new Wire(Number(new URL(cluster.url()).port), roundTripMs);
    wire.url = `http://127.0.0.1:${await listen(wire.#server)}`;
    cluster.cleanups.push(() => wire.#server.close() && wire.cut(true));
    return wire;
  }

  get openConnections(): number {
    return this.#sockets.size;
  }

  cut(isCut: boolean): void {
    this.#isCut = isCut;
    for (const socket of isCut ? this.#sockets : []) socket.destroy();
  }

  #accept(near: Socket): void {
    if (this.#isCut) return void near.destroy();
    this.connections++;
    this.#sockets.add(near);
    const far = connect({ host: "127.0.0.1", port: this.port, noDelay: true });
    far.on("data", (bytes) => (this.bytes += bytes.length));
    near.on("close", () => this.#sockets.delete(near));
    this.#pass(near, far, this.roundTripMs);
    this.#pass(far, near, 0);
  }

  #pass(from: Socket, to: Socket, firstDelayMs: number): void {
    const sleep = (ms: number): unknown => ms && new Promise((resolve) => setTimeout(resolve, ms));
    let last = Promise.resolve(sleep(firstDelayMs && firstDelayMs + this.roundTripMs / 2));
    const later = (step: () => unknown): void => {
      last = Promise.all([last, sleep(this.roundTripMs / 2)]).then(step);
    };
    from.on("data", (bytes) => later(() => to.write(bytes)));
    from.on("close", () => later(() => to.end())).on("error", () => {});
  }
}
