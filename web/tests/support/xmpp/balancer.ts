// A TCP balancer with one active backend.

import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server } from "node:net";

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

  async listen(): Promise<number> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return (this.#server.address() as AddressInfo).port;
  }

  close(): void {
    this.#server.close();
  }
}
