// A production set-up on loopback: nodes without `development`, an identity provider, and nginx with TLS under a path prefix.

import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect } from "@playwright/test";
import { Cluster, run } from "./cluster.js";
import { CLIENT_SECRET, Provider, RESOURCE } from "./provider.js";

const ROOT = join(import.meta.dirname, "../../..");

export class Site {
  readonly #cluster = new Cluster();
  readonly dir: string = this.#cluster.dir;
  /** The gateway as browsers reach it. */
  base = "";
  provider!: Provider;

  async up(): Promise<void> {
    await this.#cluster.certify({ broker: "broker", gateway: "gateway", public: "gateway" });
    const [proxy = "", gateway = "", ...others] = (await this.#cluster.ports(4)).map((port) => `127.0.0.1:${port}`);
    this.base = `https://${proxy}/team/`;
    const tls = { cert: readFileSync(join(this.dir, "public.pem")), key: readFileSync(join(this.dir, "public.key")) };
    this.provider = await Provider.start(await run(join(ROOT, "tests/oidc.sh"), ["tools"]), tls, this.base);
    await this.#startNodes(gateway, others);
    await this.#startNginx(proxy, gateway);
    // Once the cluster serves, it refuses a code that it does not know.
    const code = Buffer.from(`${"x".repeat(16)}team/nobody`).toString("base64url");
    const ask = (): Promise<string> => this.reason("Gateways/RedeemSignInCode", "", { code }).catch(String);
    await expect.poll(ask, { timeout: 90_000 }).toBe("UNKNOWN_CODE");
  }

  async #startNodes(gateway: string, [peer, api]: string[]): Promise<void> {
    const { issuer } = this.provider;
    const broker = `broker = 1, name = "broker", peer_addr = "${peer}"`;
    mkdirSync(join(this.dir, "files"));
    writeFileSync(join(this.dir, "client-secret"), `${CLIENT_SECRET}\n`);
    this.#cluster.env.NO_PROXY = "127.0.0.1";
    const settings = {
      broker: `data_dir = "data"
        peer_listen = "${peer}"
        api_listen = "${api}"
        peers = [{ ${broker}, api_addr = "${api}" }]
        bootstrap = { cluster_id = "team", shards = 2, people_rates = true }
        [[apps]]
        app = "team"
        issuer = "${issuer}"
        ca = "ca.pem"
        audiences = ["stentor"]
        admins = true
        admin_claim = "roles=boss"`,
      gateway: `quic_listen = "${gateway}"
        brokers = [{ ${broker} }]
        files = { store = "${join(this.dir, "files")}" }
        outbound = { ca = "${join(this.dir, "ca.pem")}" }
        [pages.oidc]
        issuer = "${issuer}"
        name = "Example ID"
        client_id = "chat"
        client_secret_file = "client-secret"
        console_client_id = "console"
        scopes = ["openid", "profile", "chat"]
        parameters = ["resource=${RESOURCE}"]`,
    };
    for (const [role, own] of Object.entries(settings)) await this.#cluster.startNode(role, role, own);
  }

  /** With the manual's configuration, and its two lines for a prefix. */
  async #startNginx(proxy: string, gateway: string): Promise<void> {
    const manual = readFileSync(join(ROOT, "docs/operations/network.md"), "utf8");
    const block = (text = ""): string => text.split("```nginx\n")[1]?.split("```")[0] ?? "";
    const [location = "", pass = ""] = block(manual.split("## Path prefix")[1]).split("\n");
    const recipe = block(manual)
      .replace("    location / {", location)
      .replace("        proxy_pass https://stentor;", pass)
      .replaceAll("10.0.1.1:7443", gateway)
      .replace("listen 443", `listen ${proxy}`)
      .replaceAll("/etc/stentor", this.dir);
    const kinds = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    const temporary = kinds.map((kind) => `${kind}_temp_path ${this.dir}/${kind};`).join("");
    const process = `daemon off; master_process off; pid ${this.dir}/nginx.pid; error_log stderr; events {}`;
    writeFileSync(join(this.dir, "nginx.conf"), `${process} http { access_log off; ${temporary} ${recipe} }`);
    const nginx = join(await run(join(ROOT, "tests/servers/nginx.sh"), []), "usr/sbin/nginx");
    this.#cluster.start("nginx", nginx, ["-e", "stderr", "-c", join(this.dir, "nginx.conf")]);
  }

  /** A request from outside any browser; a POST if it has a body. */
  async fetch(url: string, headers = {}, body?: string): Promise<{ status: number; text: string }> {
    const options = { ca: readFileSync(join(this.dir, "ca.pem")), headers, method: body ? "POST" : "GET" };
    const [response] = await once(request(new URL(url, this.base), options).end(body), "response");
    return { status: response.statusCode, text: await text(response) };
  }

  /** The response to a call, or its error. */
  async call<Response>(method: string, token: string, message = {}): Promise<Response> {
    const headers = { "content-type": "application/json", authorization: `Bearer ${token}` };
    return JSON.parse((await this.fetch(`stentor.v1.${method}`, headers, JSON.stringify(message))).text);
  }

  /** The reason of a call's refusal, or "ok". */
  async reason(method: string, token: string, message = {}): Promise<string> {
    const response = await this.call<{ code?: string; details: { debug: { reason: string } }[] }>(
      method,
      token,
      message,
    );
    return response.code ? (response.details[0]?.debug.reason ?? response.code) : "ok";
  }

  async down(): Promise<void> {
    await this.#cluster.down();
    this.provider?.server.close().closeAllConnections();
  }
}
