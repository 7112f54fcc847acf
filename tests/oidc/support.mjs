// Processes, ports and HTTPS requests for the checks, and a cluster whose app `shop` trusts an issuer.

import { execFile, spawn } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import https from "node:https";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

export const dir = mkdtempSync(`${tmpdir()}/stentor-oidc.`);
const children = [];
process.on("exit", (code) => {
  for (const child of children) if (child.exitCode === null) process.kill(-child.pid, "SIGKILL");
  if (code) console.error(`the logs are in ${dir}`);
  else rmSync(dir, { recursive: true, maxRetries: 9 });
});
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));

/** Starts a program that is killed at the end, with its children. */
export function start(name, program, args, env = {}) {
  const log = openSync(`${dir}/${name}.log`, "a");
  children.push(spawn(program, args, { detached: true, stdio: ["ignore", log, log], env: { ...process.env, ...env } }));
}

export const stentor = (...args) => promisify(execFile)(process.env.STENTOR_BIN, args);

for (const [name, role] of Object.entries({ broker: "broker", gateway: "gateway", login: "gateway" })) {
  await stentor("config", "certificates", dir, "--name", name, "--role", role, "--host", "127.0.0.1");
}
export const ca = readFileSync(`${dir}/ca.pem`, "utf8");

export async function freePorts(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = servers.map((server) => server.address().port);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return ports;
}

/** A request with a `json` or `form` body. Redirects are not followed. */
export async function request(url, { json, form, method = json || form ? "POST" : "GET", headers = {} } = {}) {
  const type = form ? "application/x-www-form-urlencoded" : "application/json";
  const sent = https.request(url, { ca, method, headers: { "content-type": type, ...headers } });
  sent.end(form ? String(new URLSearchParams(form)) : JSON.stringify(json));
  const [response] = await once(sent, "response");
  const text = Buffer.concat(await response.toArray()).toString();
  const body = response.headers["content-type"]?.includes("json") && text ? JSON.parse(text) : text;
  return { status: response.statusCode, headers: response.headers, body };
}

/** Repeats `attempt` until it no longer throws. */
export async function eventually(attempt, seconds = 60) {
  for (const deadline = Date.now() + seconds * 1000; ; await sleep(200)) {
    try {
      return await attempt();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

/** Three brokers and a gateway with the audience `cluster`. Returns their addresses. */
export async function startCluster(issuer, adminClaim) {
  const { publicKey, privateKey } = generateKeyPairSync("ed25519");
  writeFileSync(`${dir}/operator.pub`, publicKey.export({ type: "spki", format: "pem" }));
  writeFileSync(`${dir}/operator.key`, privateKey.export({ type: "pkcs8", format: "pem" }));
  const addresses = (await freePorts(11)).map((port) => `127.0.0.1:${port}`);
  const brokers = [1, 2, 3].map((number) => ({ number, peer: addresses.pop(), api: addresses.pop() }));
  const list = (more) =>
    brokers.map((it) => `{ broker = ${it.number}, name = "broker-${it.number}", peer_addr = "${it.peer}"${more(it)} }`);
  const node = (name, role, settings) => {
    const common = `name = "${name}"
      http_listen = "${addresses.pop()}"
      token_audience = "cluster"
      tls = { ca = "ca.pem", cert = "${role}.pem", key = "${role}.key" }`;
    writeFileSync(`${dir}/${name}.toml`, `${common}\n${settings}\n`);
    start(name, process.env.STENTOR_BIN, [role, "--config", `${dir}/${name}.toml`]);
  };
  for (const { number, peer, api } of brokers) {
    const settings = `data_dir = "data-${number}"
      peer_listen = "${peer}"
      api_listen = "${api}"
      peers = [${list((it) => `, api_addr = "${it.api}"`)}]
      bootstrap = { cluster_id = "oidc", shards = 2 }
      [[apps]]
      app = "operator"
      keys = "operator.pub"
      [[apps]]
      app = "shop"
      issuer = "${issuer}"
      ca = "ca.pem"
      audiences = ["chat"]
      admins = true
      admin_claim = "${adminClaim}"`;
    node(`broker-${number}`, "broker", settings);
  }
  const gateway = addresses.pop();
  node("gateway", "gateway", `quic_listen = "${gateway}"\nbrokers = [${list(() => "")}]`);
  return { gateway, brokerApis: brokers.map((broker) => broker.api) };
}
