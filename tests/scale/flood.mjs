#!/usr/bin/env node
// Measures what one user who sends and creates as fast as possible does to the other users' latency, under the preset
// for people. The others are `stentor bench send`. Exits with 1 if their p99 more than doubles.
// Usage: flood.mjs STENTOR [--seconds 20] [--rounds 3] [--users 200] [--rate 400] [--calls 16] [--no-preset]
import { execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect } from "node:http2";
import { request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs, promisify } from "node:util";

const number = (value) => ({ type: "string", default: String(value) });
const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: number(20),
    rounds: number(3),
    users: number(200),
    rate: number(400),
    calls: number(16),
    "no-preset": { type: "boolean" },
  },
});
const [binary] = positionals;
if (!binary) throw new Error("name the stentor binary");
/** Unanswered calls on each of the flooder's four unary transports. */
const CALLS_IN_FLIGHT = Number(options.calls);
const dir = mkdtempSync(join(tmpdir(), "stentor-flood."));
const stentor = async (...args) => (await promisify(execFile)(binary, [...args, "--dir", dir])).stdout.trim();

const text = (field, value) => Buffer.concat([Buffer.from([(field << 3) | 2, value.length]), Buffer.from(value)]);
const small = (field, value) => Buffer.from([field << 3, value]);
const SEND = Buffer.concat([text(1, "flood"), text(12, "spam")]);
const CREATE = Buffer.concat([small(2, 2), text(3, "victim")]);
const JSON_CALLS = [
  ["Messages/Send", { conversation: "flood", text: "spam" }],
  ["Conversations/Create", { kind: "CONVERSATION_KIND_GROUP", participants: ["victim"] }],
];
const GRPC_CALLS = [
  ["Messages/Send", SEND],
  ["Conversations/Create", CREATE],
];

const grpcMessage = (message) => Buffer.concat([Buffer.from([0, 0, 0, 0, message.length]), message]);
function frame(kind, message) {
  const prefix = Buffer.from([0, 0, 0, 0, kind]);
  prefix.writeUInt32LE(message.length + 1);
  return Buffer.concat([prefix, message]);
}
/** A binary WebSocket message with a mask of zeros. */
const masked = (data) => Buffer.concat([Buffer.from([0x82, 0xfe, data.length >> 8, data.length & 255, 0, 0, 0, 0]), data]);

function open(session, method, token, type) {
  const headers = { "content-type": type, te: "trailers", authorization: `Bearer ${token}` };
  return session.request({ ":method": "POST", ":path": `/stentor.v1.${method}`, ...headers });
}

/** Resolves to "ok", "limited" or "failed". */
function call(session, token, [method, body]) {
  const isGrpc = Buffer.isBuffer(body);
  return new Promise((resolve) => {
    let status;
    const note = (headers) => (status = String(headers[isGrpc ? "grpc-status" : ":status"] ?? status));
    const stream = open(session, method, token, isGrpc ? "application/grpc" : "application/json");
    stream.on("response", note).on("trailers", note).on("error", () => {});
    stream.on("close", () => resolve({ 0: "ok", 200: "ok", 8: "limited", 429: "limited" }[status] ?? "failed"));
    stream.resume().end(isGrpc ? grpcMessage(body) : JSON.stringify(body));
  });
}

/** Writes the same bytes for as long as the stream takes them. */
function pour(stream, bytes) {
  const fill = () => {
    while (!stream.destroyed && stream.write(bytes));
  };
  stream.on("error", () => {}).on("drain", fill);
  fill();
}

/** Floods with `Send` and `Create` frames, whatever the answers are. */
function floodWebSocket({ ca, gateway }, token, counts) {
  const key = randomBytes(16).toString("base64");
  const headers = { connection: "upgrade", upgrade: "websocket", "sec-websocket-version": 13, "sec-websocket-key": key };
  return new Promise((resolve, reject) => {
    const upgrade = request(`https://${gateway}/stentor/1`, { ca, headers }).on("error", reject).end();
    upgrade.on("response", (response) => reject(new Error(`WebSocket refused with ${response.statusCode}`)));
    upgrade.on("upgrade", (_, socket) => {
      const named = Buffer.concat([Buffer.from([0x1a, (token.length & 127) | 128, token.length >> 7]), Buffer.from(token)]);
      socket.write(masked(frame(1, Buffer.concat([small(1, 1), small(2, 1), named, text(4, randomBytes(16))]))));
      const pair = [frame(5, Buffer.concat([SEND, small(2, 1)])), frame(9, text(3, CREATE))];
      socket.on("data", (data) => (counts.socketBytes += data.length));
      socket.once("data", () => pour(socket, masked(Buffer.concat(Array(100).fill(pair).flat()))));
      resolve(socket);
    });
  });
}

/** Starts the flood on all transports, and returns the function that ends it. */
async function flood(cluster, user) {
  const counts = { ok: 0, limited: 0, failed: 0, socketBytes: 0 };
  const token = (device) => stentor("token", "--user", user, "--device", device);
  const [api, websocket] = [await token("api"), await token("websocket")];
  const sessions = [cluster.gateway, cluster.broker].map((at) => connect(`https://${at}`, { ca: cluster.ca }));
  const streams = [];
  let isOn = true;
  const loop = async (session, calls) => {
    for (let n = 0; isOn; n++) {
      const result = await call(session, api, calls[n % calls.length]);
      if (isOn) counts[result]++;
    }
  };
  for (const session of sessions) {
    for (let n = 0; n < CALLS_IN_FLIGHT; n++) [JSON_CALLS, GRPC_CALLS].forEach((calls) => void loop(session, calls));
    const stream = open(session, "Messages/SendStream", api, "application/grpc").resume();
    pour(stream, Buffer.concat(Array(100).fill(grpcMessage(SEND))));
    streams.push(stream);
  }
  const socket = await floodWebSocket(cluster, websocket, counts);
  const quic = spawn(binary, ["send", "flood", "--stdin", "--user", user, "--timeout", "3600", "--dir", dir], {
    stdio: ["pipe", "ignore", "ignore"],
  });
  pour(quic.stdin, Buffer.from("spam\n".repeat(1_000)));
  return () => {
    isOn = false;
    const hasEnded = socket.destroyed || quic.exitCode !== null || streams.some((stream) => stream.readableEnded || stream.closed);
    quic.kill();
    for (const part of [socket, ...sessions]) part.destroy();
    if (hasEnded || counts.failed) throw new Error(`a transport of the flood has failed: ${JSON.stringify(counts)}`);
    if (!counts.ok || !(counts.limited || options["no-preset"])) throw new Error(`no flood: ${JSON.stringify(counts)}`);
    return counts;
  };
}

/** The other users' p99 in ms. */
async function measure() {
  const { seconds, users, rate } = options;
  const load = ["--sessions", users, "--conversations", users, "--rate", rate, "--seconds", seconds, "--repeats", "1"];
  const report = await stentor("bench", "send", ...load, "--json");
  return Number(/"latency":\s*\{[^}]*"p99_ms":\s*([\d.]+)/.exec(report)[1]);
}

async function start() {
  await stentor("cluster", "up", "--no-search", "--brokers", "3", "--gateways", "1", "--shards", "16");
  const file = JSON.parse(readFileSync(join(dir, "cluster.json"), "utf8"));
  const address = (key) => file.nodes.find((node) => node[key])[key];
  const cluster = { ca: readFileSync(file.ca), gateway: address("quic"), broker: address("api") };
  const session = connect(`https://${cluster.gateway}`, { ca: cluster.ca });
  const result = await call(session, file.admin_token, ["Admin/SetSafeguards", { peopleRates: !options["no-preset"] }]);
  session.close();
  if (result !== "ok") throw new Error("the preset could not be set");
  await stentor("conversation", "create", "--id", "flood", "--user", "flooder");
  // All nodes follow a setting within 5 s.
  await sleep(5_000);
  return cluster;
}

const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];
try {
  const cluster = await start();
  const [alone, beside] = [[], []];
  for (let round = 1; round <= Number(options.rounds); round++) {
    alone.push(await measure());
    const stop = await flood(cluster, "flooder");
    let counts;
    try {
      beside.push(await measure());
    } finally {
      counts = stop();
    }
    const calls = `${counts.ok} unary calls accepted, ${counts.limited} refused, ${counts.socketBytes} bytes of WebSocket answers`;
    console.log(`round ${round}: p99 ${alone.at(-1)} ms alone, ${beside.at(-1)} ms beside the flood (${calls})`);
  }
  const factor = median(beside) / median(alone);
  console.log(`median p99: ${median(alone)} ms alone, ${median(beside)} ms beside the flood; factor ${factor.toFixed(2)}`);
  process.exitCode = factor <= 2 ? 0 : 1;
} finally {
  await stentor("cluster", "down").catch(() => {});
  rmSync(dir, { recursive: true, force: true });
}
