// An HTTPS server behind a relay, as the peer of an integration.

import { readFileSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createSecureServer, type Http2ServerRequest, type Http2ServerResponse } from "node:http2";
import { createServer } from "node:https";
import { join } from "node:path";
import type { Writable } from "node:stream";
import { text } from "node:stream/consumers";
import type { Cluster } from "../cluster.js";
import { listen } from "../loopback.js";
import { Relay } from "./relay.js";
import type { Peer } from "./table.js";

export type Protocol = "HTTP/1.1" | "HTTP/2";

export interface PeerRequest {
  method: string;
  path: string;
  contentType: string;
  body: string;
}

type Reply = [status: number, body?: unknown];

export class HttpPeer implements Peer {
  /** The response while the peer behaves. */
  respond: (request: PeerRequest) => Reply | Promise<Reply> = () => [200];
  readonly #accepted: string[] = [];
  #isThrottling = false;
  #refused?: string;

  private constructor(readonly relay: Relay) {}

  /** Nodes that start afterwards trust it. */
  static async start(cluster: Cluster, protocol: Protocol): Promise<HttpPeer> {
    const pki = join(cluster.dir, "peer");
    await cluster.run("config", "certificates", pki, "--name=peer", "--role=gateway", "--host=127.0.0.1");
    Object.assign(cluster.env, { STENTOR__OUTBOUND__CA: join(pki, "ca.pem"), NO_PROXY: "127.0.0.1" });
    const tls = { cert: readFileSync(join(pki, "peer.pem")), key: readFileSync(join(pki, "peer.key")) };
    const peer = new HttpPeer(await Relay.start());
    const serve = peer.#serve.bind(peer);
    const server =
      protocol === "HTTP/2"
        ? createSecureServer(tls, serve)
        : createServer({ ...tls, keepAliveTimeout: 120_000 }, serve);
    peer.relay.target = await listen(server);
    cluster.cleanups.push(() => server.close());
    return peer;
  }

  get url(): string {
    return `https://127.0.0.1:${this.relay.port}`;
  }

  /** Whether a request with this item in its path or body has succeeded. */
  has(item: string): boolean {
    return this.#accepted.some((request) => request.includes(item));
  }

  throttle(isOn: boolean): void {
    this.#isThrottling = isOn;
  }

  refuse(item: string): void {
    this.#refused = item;
  }

  async #serve(
    request: IncomingMessage | Http2ServerRequest,
    response: ServerResponse | Http2ServerResponse,
  ): Promise<void> {
    const { method = "", url: path = "", headers } = request;
    const [status, body] = await text(request)
      .then((body) => this.#reply({ method, path, contentType: headers["content-type"] ?? "", body }))
      .catch((): Reply => [502]);
    response.statusCode = status;
    if (status === 429) response.setHeader("retry-after", "5");
    (response as Writable).end(JSON.stringify(body) ?? "");
  }

  async #reply(request: PeerRequest): Promise<Reply> {
    const whole = request.path + request.body;
    if (this.#isThrottling) return [429];
    if (this.#refused && whole.includes(this.#refused)) return [400];
    const reply = await this.respond(request);
    if (reply[0] < 300) this.#accepted.push(whole);
    return reply;
  }
}
