// HTTPS requests for the checks, and a cluster whose app `shop` trusts an issuer.

import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import https from "node:https";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster, exitOnSignals } from "../../web/tests/support/cluster.ts";

exitOnSignals();
export const cluster = new Cluster();
export const { dir } = cluster;
await cluster.certify({ broker: "broker", gateway: "gateway", login: "gateway" });
export const ca = readFileSync(`${dir}/ca.pem`, "utf8");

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
  const addresses = (await cluster.ports(7)).map((port) => `127.0.0.1:${port}`);
  const brokers = [1, 2, 3].map((number) => ({ number, peer: addresses.pop(), api: addresses.pop() }));
  const list = (more) =>
    brokers.map((it) => `{ broker = ${it.number}, name = "broker-${it.number}", peer_addr = "${it.peer}"${more(it)} }`);
  const node = (name, role, settings) => cluster.startNode(name, role, `token_audience = "cluster"\n${settings}`);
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
    await node(`broker-${number}`, "broker", settings);
  }
  const gateway = addresses.pop();
  await node("gateway", "gateway", `quic_listen = "${gateway}"\nbrokers = [${list(() => "")}]`);
  return { gateway, brokerApis: brokers.map((broker) => broker.api) };
}
