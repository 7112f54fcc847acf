// A TCP balancer with one active backend.

import { connect, createServer, type Server } from "node:net";
import { listen } from "../loopback.js";

export class Balancer {
  readonly #server: Server = createServer({ noDelay: true }, async (front) => {
    front.on("error", () => front.destroy());
    const back = connect({ host: "127.0.0.1", port: await this.backend, noDelay: true });
    for (const [from, to] of [[front, back] as const, [back, front] as const]) {
      from.on("error", () => to.destroy()).pipe(to);
    }
  });

  /** New connections go to the port `backend`, and wait while that is pending. */
  constructor(public backend: number | Promise<number>) {}

  listen(): Promise<number> {
    return listen(this.#server);
  }

  close(): void {
    this.#server.close();
  }
}
