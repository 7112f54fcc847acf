// A TCP relay on loopback that misbehaves on demand, as a balancer in front of a peer can.

import { connect, createServer, type Socket } from "node:net";
import { listen } from "../loopback.js";

/** `silent`: a connection that is used carries nothing ever again. `slow`: responses lag. `closing`: it is reset when used. */
export type Mode = "healthy" | "silent" | "slow" | "closing";

const SLOW_MS = 4_000;

export class Relay {
  mode: Mode = "healthy";
  port = 0;
  /** How often a fault has met traffic. */
  hits = 0;
  readonly #open = new Set<Socket>();
  readonly #frozen = new WeakSet<Socket>();
  readonly #server = createServer({ noDelay: true }, (near) => this.#accept(near));

  /** `target` is a port of loopback. It can be set later, for a server that must advertise the relay's port. */
  private constructor(public target: number) {}

  static async start(target = 0): Promise<Relay> {
    const relay = new Relay(target);
    relay.port = await listen(relay.#server);
    return relay;
  }

  /** The open connections stay open and carry nothing. New ones work. */
  freeze(): void {
    for (const near of this.#open) this.#frozen.add(near);
  }

  stop(): void {
    this.#server.close();
    for (const near of this.#open) near.destroy();
  }

  #accept(near: Socket): void {
    const far = connect({ host: "127.0.0.1", port: this.target, noDelay: true });
    this.#open.add(near);
    near.on("data", (bytes) => {
      if (this.mode === "silent") this.#frozen.add(near);
      if (this.mode !== "healthy" || this.#frozen.has(near)) this.hits++;
      if (this.#frozen.has(near)) return;
      if (this.mode === "closing") near.resetAndDestroy();
      else far.write(bytes);
    });
    let queue: Promise<unknown> = Promise.resolve();
    const inOrder = (step: () => void): void => {
      const delay = this.mode === "slow" && new Promise((resolve) => setTimeout(resolve, SLOW_MS));
      queue = Promise.all([queue, delay]).then(() => this.#frozen.has(near) || step());
    };
    far.on("data", (bytes) => inOrder(() => near.write(bytes))).on("close", () => inOrder(() => near.end()));
    near.on("close", () => this.#open.delete(near) && far.destroy());
    for (const socket of [near, far]) socket.on("error", () => {});
  }
}
