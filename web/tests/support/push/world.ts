// A cluster with the three local push services, and a proxy that serves its pages under a path prefix.

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, request, type Server, type ServerResponse } from "node:http";
import { connect } from "node:net";
import { extname, join } from "node:path";
import { pipeline } from "node:stream";
import { Cluster } from "../cluster.js";
import { listen } from "../loopback.js";
import { ApnsService } from "./apns.js";
import { FcmService } from "./fcm.js";
import { WebPushService } from "./web-push.js";

const PREFIX = "/team";
const TYPES: Record<string, string> = {
  ".html": "text/html",
  ".js": "text/javascript",
  ".css": "text/css",
  ".png": "image/png",
  ".svg": "image/svg+xml",
  ".webmanifest": "application/manifest+json",
};

export class World {
  readonly cluster: Cluster = new Cluster();
  /** The gateway as browsers reach it, without a slash at the end. */
  base = "";
  web!: WebPushService;
  apns!: ApnsService;
  fcm!: FcmService;
  #proxy!: Server;

  async up(): Promise<void> {
    const { cluster } = this;
    const pki = (name: string): string => join(cluster.dir, "pki", name);
    // The nodes trust only the cluster's own authority, so they could not talk to a real service.
    Object.assign(cluster.env, { SSL_CERT_FILE: pki("ca.pem"), SSL_CERT_DIR: pki("none") });
    await cluster.run("cluster", "up", "--brokers=1", "--gateways=1", "--shards=2");
    const tls = { cert: readFileSync(pki("gateway-1.pem")), key: readFileSync(pki("gateway-1.key")) };
    this.web = await new WebPushService(tls).start();
    this.apns = await new ApnsService(tls).start();
    this.fcm = await new FcmService(tls).start();
    this.#proxy = proxyTo(new URL(cluster.url()));
    this.base = `http://127.0.0.1:${await listen(this.#proxy)}${PREFIX}`;
  }

  async down(): Promise<void> {
    for (const service of [this.web, this.apns, this.fcm]) service?.stop();
    this.#proxy?.close().closeAllConnections();
    await this.cluster.down();
  }

  /** What the services have refused as against their rules. */
  get faults(): string[] {
    return [this.web, this.apns, this.fcm].flatMap(({ faults }) => faults);
  }

  /** Writes a file into the cluster's folder, and returns its path. */
  file(name: string, content: string | Buffer): string {
    const path = join(this.cluster.dir, name);
    writeFileSync(path, content);
    return path;
  }
}

function proxyTo(gateway: URL): Server {
  const ignore = (): void => {};
  const server = createServer((asked, response) => {
    if (!asked.url?.startsWith(`${PREFIX}/`)) return void response.writeHead(404).end();
    const path = asked.url.slice(PREFIX.length);
    if (servesBuilt(gateway, path, response)) return;
    const options = { method: asked.method, headers: asked.headers, path };
    const passed = request(gateway, options, (answer) => {
      pipeline(answer, response.writeHead(answer.statusCode ?? 502, answer.headers), ignore);
    });
    asked.pipe(passed.on("error", () => response.destroy()));
  });
  return server.on("upgrade", (asked: IncomingMessage, socket) => {
    const upstream = connect(Number(gateway.port), gateway.hostname);
    const headers = Object.entries(asked.headers).map(([name, value]) => `${name}: ${value}\r\n`);
    upstream.write(`GET ${asked.url?.slice(PREFIX.length)} HTTP/1.1\r\n${headers.join("")}\r\n`);
    pipeline(socket, upstream, socket, ignore);
  });
}

/** With `STENTOR_PAGES`, the pages come from that folder, under the gateway's content security policy. */
function servesBuilt(gateway: URL, path: string, response: ServerResponse): boolean {
  const pages = process.env.STENTOR_PAGES;
  const file = join(pages ?? "", new URL(path, gateway).pathname.replace(/\/$/, "/index.html"));
  const type = TYPES[extname(file)];
  if (!pages || !type || !existsSync(file)) return false;
  void fetch(new URL("/chat/", gateway), { method: "HEAD" }).then(({ headers }) => {
    const policy = headers.get("content-security-policy") ?? "";
    response.writeHead(200, { "content-type": type, "content-security-policy": policy }).end(readFileSync(file));
  });
  return true;
}
