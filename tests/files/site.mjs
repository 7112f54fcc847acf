// What the checks of files run against, all on loopback: a store, a cluster with two gateways, and nginx with the manual's
// configuration.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { createCipheriv, createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { promisify } from "node:util";
import { Cluster, run, until } from "../../web/tests/support/cluster.ts";

export const MB = 1_000_000;
export const GATEWAYS = ["gateway-1", "gateway-2"];
const KEYS = { accessKey: "stentor-test", secretKey: randomBytes(16).toString("hex") };

export const onPath = (program) =>
  process.env.PATH.split(delimiter)
    .map((folder) => join(folder, program))
    .find(existsSync);

/** Random bytes in chunks, which also go into `hash`. */
export function* randomContent(bytes, hash) {
  const [cipher, zeros] = [createCipheriv("aes-128-ctr", randomBytes(16), randomBytes(16)), Buffer.alloc(1 << 20)];
  for (let left = bytes; left > 0; left -= zeros.length) {
    const chunk = cipher.update(zeros.subarray(0, Math.min(left, zeros.length)));
    hash.update(chunk);
    yield chunk;
  }
}

export class Site {
  cluster = new Cluster();
  dir = this.cluster.dir;
  /** What nginx serves at `/static/`. */
  pages = join(this.dir, "static");
  #weed;
  #tokens = new Map();

  async start(store, brokers, users) {
    for (const name of Object.keys(process.env).filter((it) => /^(AWS_|STENTOR__)/.test(it))) this.cluster.env[name] = undefined;
    const flags = store === "seaweedfs" ? ["--file-store", await this.#startSeaweedFs()] : [];
    await this.cluster.up({ brokers, gateways: 2, shards: 2, flags: ["--no-search", ...flags] });
    const participants = users.flatMap((user) => ["--participant", user]);
    await this.cluster.run("conversation", "create", "--kind", "group", "--id", "tea", ...participants);
    for (const user of ["ann", ...users]) this.#tokens.set(user, await this.cluster.token(user, "check"));
    await this.#startNginx();
    // SeaweedFS creates its volumes at the first write.
    await until("the store takes uploads", async () => (await this.create(0)).status === 201);
  }

  token(user = "ann") {
    return this.#tokens.get(user);
  }

  /** A gateway's metric; 0 while the gateway is down. */
  async metric(gateway, name) {
    return (await this.cluster.metric(gateway, `stentor_gateway_${name}`).catch(() => []))[0] ?? 0;
  }

  /** Makes the store stop responding, and returns the function that brings it back. */
  takeStoreAway() {
    if (this.#weed) {
      this.#weed.kill("SIGSTOP");
      return () => this.#weed.kill("SIGCONT");
    }
    renameSync(join(this.dir, "files"), join(this.dir, "away"));
    return () => renameSync(join(this.dir, "away"), join(this.dir, "files"));
  }

  /** The arguments of curl for a path of the first gateway, or for a URL. */
  curl(path, user) {
    const url = path.startsWith("https:") ? path : `https://${this.cluster.node(GATEWAYS[0]).quic}/${path}`;
    const tls = ["--cacert", join(this.dir, "pki/ca.pem"), "--tls13-ciphers", "TLS_AES_128_GCM_SHA256"];
    return ["-sS", "--noproxy", "*", ...tls, "-H", `authorization: Bearer ${this.token(user)}`, url];
  }

  /** A request over HTTP/2 whose body is an iterable. Returns the status, headers and body of its response. */
  async request(method, path, headers, body, user) {
    const lines = Object.entries({ "tus-resumable": "1.0.0", ...headers }).flatMap((it) => ["-H", it.join(": ")]);
    const verb = method === "HEAD" ? ["-I"] : ["-i", "-X", method, ...(body ? ["-T", "-"] : [])];
    const running = promisify(execFile)("curl", [...this.curl(path, user), ...verb, ...lines]);
    // A refusal ends curl before it has read everything.
    pipeline(body ?? [], running.child.stdin).catch(() => {});
    const [head, text] = (await running).stdout.split("\r\n\r\n");
    const pairs = head.split("\r\n").map((line) => line.split(": "));
    return { status: Number(head.split(" ")[1]), headers: Object.fromEntries(pairs), text };
  }

  async call(method, request) {
    const json = { "content-type": "application/json" };
    const { status, text } = await this.request("POST", `stentor.v1.${method}`, json, [JSON.stringify(request)]);
    assert.equal(status, 200, text);
    return JSON.parse(text);
  }

  create(bytes, user) {
    return this.request("POST", "files", { "upload-length": bytes, "upload-metadata": `conversation ${btoa("tea")}` }, null, user);
  }

  patch(path, offset, body, user) {
    const headers = { "upload-offset": offset, "content-type": "application/offset+octet-stream" };
    return this.request("PATCH", path, headers, body, user);
  }

  /** The SHA-256 of a download. */
  async digest(path, user) {
    const [hash, curl] = [createHash("sha256"), spawn("curl", ["--fail", ...this.curl(path, user)])];
    curl.stdout.on("data", (chunk) => hash.update(chunk));
    assert.equal((await once(curl, "close"))[0], 0, "the download failed");
    return hash.digest("hex");
  }

  async #startSeaweedFs() {
    const [data, config, ports] = [join(this.dir, "weed"), join(this.dir, "s3.json"), await this.cluster.ports(8)];
    mkdirSync(data);
    const identity = { name: "stentor", credentials: [KEYS], actions: ["Admin", "Read", "Write", "List"] };
    writeFileSync(config, JSON.stringify({ identities: [identity] }));
    const parts = ["s3", "master", "volume", "filer"];
    this.#weed = this.cluster.start(
      "weed",
      "weed",
      [
        ...["server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", `-dir=${data}`],
        ...parts.flatMap((part, at) => [`-${part}.port=${ports[at]}`, `-${part}.port.grpc=${ports[4 + at]}`]),
        ...["-s3", `-s3.config=${config}`, "-s3.port.iceberg=0", "-volume.max=32", "-master.volumeSizeLimitMB=1024"],
        ...["s3", "filer"].map((part) => `-${part}.localSocket=${this.dir}/${part}.sock`),
      ],
    );
    const endpoint = `http://127.0.0.1:${ports[0]}`;
    const signed = ["-fsS", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3", "-u", Object.values(KEYS).join(":")];
    const put = (path) => run("curl", [...signed, "-X", "PUT", `${endpoint}/${path}`]).then(() => true, () => false);
    await until("SeaweedFS has a bucket", () => put("files"));
    Object.assign(this.cluster.env, {
      AWS_ENDPOINT_URL: endpoint,
      AWS_REGION: "us-east-1",
      AWS_ACCESS_KEY_ID: KEYS.accessKey,
      AWS_SECRET_ACCESS_KEY: KEYS.secretKey,
    });
    return "s3://files/stentor";
  }

  async #startNginx() {
    [this.nginxPort] = await this.cluster.ports(1);
    mkdirSync(this.pages);
    let recipe = /```nginx\n(.*?)```/s.exec(readFileSync("docs/operations/network.md", "utf8"))[1];
    const replace = (example, real) => {
      assert(recipe.search(example) >= 0, `the manual has no ${example}`);
      recipe = recipe.replace(example, real);
    };
    replace(/server 10\.0\.1\.1:7443(.*?;)/g, GATEWAYS.map((name) => `server ${this.cluster.node(name).quic}$1`).join(""));
    replace(/listen 443(.*;)/, `listen 127.0.0.1:${this.nginxPort}$1 ssl_protocols TLSv1.3; location /static/ { root ${this.dir}; }`);
    replace(/\/etc\/stentor\/public/g, `${this.dir}/pki/gateway-1`);
    replace(/\/etc\/stentor\/ca/g, `${this.dir}/pki/ca`);
    const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((it) => `${it}_temp_path ${this.dir}/${it};`);
    const config = join(this.dir, "nginx.conf");
    writeFileSync(
      config,
      `daemon off; master_process off; pid ${this.dir}/nginx.pid; error_log stderr crit; events {}
       http { access_log off; ${temporary.join("")} ${recipe} }`,
    );
    this.cluster.start("nginx", "nginx", ["-e", "stderr", "-c", config]);
    const options = () => this.request("OPTIONS", `https://127.0.0.1:${this.nginxPort}/files`);
    await until("nginx reaches a gateway", () => options().then((it) => it.status === 204, () => false));
  }
}
