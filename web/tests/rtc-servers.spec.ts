// The media servers of calls: what `stentor doctor` says about real ones, and whom the shipped coturn lets through.

import { createHmac } from "node:crypto";
import { join } from "node:path";
import { expect } from "@playwright/test";
import { STENTOR } from "./support/cluster.js";
import type { Network } from "./support/network.js";
import { coturn, deployedTurn, LIVEKIT, startServers, test } from "./support/rtc.js";

const SECRET = "a+b/c=d$e0123456789";

/** The findings about calls for a configuration, each as "check state: figure → remedy". */
async function doctor(network: Network, config: string, variables: Record<string, string> = {}): Promise<string[]> {
  const file = network.write("node.toml", config);
  const settings = Object.entries(variables).map((pair) => pair.join("="));
  const { stdout } = await network.run(["env", ...settings, STENTOR, "doctor", "--json", `--config=${file}`]);
  const findings = stdout.split("\n").flatMap((line) => (line ? [JSON.parse(line)] : []));
  return findings
    .filter(({ check }) => ["calls", "stun", "turn", "livekit"].includes(check))
    .map(({ check, state, figure, remedy }) => `${check} ${state}: ${figure}${remedy && ` → ${remedy}`}`);
}

const matching = (...patterns: RegExp[]): unknown[] => patterns.map((pattern) => expect.stringMatching(pattern));
const turn = (urls: string[], file = "own.secret"): string =>
  `[calls]\nturn_urls = ${JSON.stringify(urls)}\nturn_secret_file = "${file}"\n`;

test.afterEach(({ network }) => network.kill("own"));

test("the doctor allocates a relay by UDP, TCP and TLS, and names what is wrong", async ({ network }) => {
  const certify = ["config", "certificates", join(network.dir, "pki"), "--name=turn", "--role=gateway"];
  const { ca, cert, key } = JSON.parse((await network.run([STENTOR, ...certify, "--host=127.0.0.1", "--json"])).stdout);
  const options = ["--listening-port=3480", "--tls-listening-port=3490", `--cert=${cert}`, `--pkey=${key}`];
  const command = deployedTurn(network, "127.0.0.1", network.write("own.secret", ` ${SECRET}\r\n`));
  await network.serve("own", 3490, [...command, ...options]);
  const urls = ["turn:127.0.0.1:3480", "turn:127.0.0.1:3480?transport=tcp", "turns:127.0.0.1:3490"];
  const all = `${turn(urls)}stun_urls = ["stun:127.0.0.1:3480"]\n[outbound]\nca = "${ca}"`;
  expect(await doctor(network, all)).toEqual([
    "stun ok: stun:127.0.0.1:3480 sees this machine as 127.0.0.1",
    ...urls.map((url) => `turn ok: ${url} relays at 127.0.0.1`),
  ]);

  network.write("other.secret", "another");
  const denied = /^turn problem: .* refuses the credentials → .*static-auth-secret/;
  expect(await doctor(network, turn(urls, "other.secret"))).toEqual(
    matching(denied, denied, /^turn problem: .*certificate.* →/),
  );
  expect(await doctor(network, turn(urls, "lost.secret"))).toEqual(matching(/^calls problem: .*lost\.secret/));
  expect(await doctor(network, "")).toEqual(matching(/^turn notice: no TURN server is configured → /));

  await network.kill("own");
  const away = /^(stun|turn) problem: .* → start the server/;
  expect(await doctor(network, all)).toEqual(matching(away, away, away, away));
});

test("the doctor finds a relay that needs no credentials", async ({ network }) => {
  const settings = ["no-auth", "no-cli", "no-tls", "no-dtls", "listening-ip=127.0.0.1", "listening-port=3480"];
  const files = ["log-file=stdout", `pidfile=${network.dir}/open.pid`, `userdb=${network.dir}/open.db`];
  const config = network.write("open.conf", [...settings, ...files].join("\n"));
  await network.serve("own", 3480, [join(coturn(), "turnserver"), "-c", config]);
  network.write("own.secret", SECRET);
  expect(await doctor(network, turn(["turn:127.0.0.1:3480"]))).toEqual(
    matching(/^turn problem: .* without credentials/),
  );
});

test("the doctor tries the key at LiveKit", async ({ network }) => {
  test.skip(!LIVEKIT, "part of `make calls-test`");
  const variables = await startServers(network, "livekit");
  const livekit = async (changed = {}): Promise<unknown> =>
    (await doctor(network, "", { ...variables, ...changed })).at(-1);
  expect(await livekit()).toBe("livekit ok: its API accepts the key");
  const other = network.write("other.secret", "x".repeat(32));
  expect(await livekit({ STENTOR__CALLS__LIVEKIT_SECRET_FILE: other })).toMatch(
    /^livekit problem: .* refuses .*`keys`/,
  );
  expect(await livekit({ STENTOR__CALLS__LIVEKIT_KEY: "other" })).toMatch(/^livekit problem: .* refuses .*`keys`/);
  await network.kill("livekit");
  expect(await livekit()).toMatch(/^livekit problem: .* cannot be reached/);
});

test("the shipped coturn relays to public peers and to its own relays, but not into its network", async ({
  network,
}) => {
  // All three are addresses of this namespace's loopback.
  const [own, neighbour, outside] = ["10.9.0.1", "10.9.0.2", "203.0.113.9"];
  for (const ip of [own, neighbour, outside]) await network.addAddress(ip);
  const command = deployedTurn(network, own, network.write("own.secret", SECRET));
  await network.serve("own", 3480, [...command, "--no-tls", "--listening-ip=127.0.0.1", "--listening-port=3480"]);
  const echo = `const echo = require("node:dgram").createSocket("udp4");
    echo.on("message", (data, from) => echo.send(data, from.port, from.address));
    echo.bind(3500, "${outside}", () => require("node:net").createServer().listen(3500, "127.0.0.1"));`;
  await network.serve("echo", 3500, [process.execPath, "-e", echo]);

  const send = async (validS: number, ...to: string[]): Promise<string> => {
    const user = `${Math.floor(Date.now() / 1_000) + validS}:ann`;
    const login = ["-u", user, "-w", createHmac("sha1", SECRET).update(user).digest("base64")];
    const words = [...login, "-c", "-n", "1", "-p", "3480", ...to, "127.0.0.1"];
    const { stdout, stderr } = await network.run([join(coturn(), "turnutils_uclient"), ...words]);
    return stdout + stderr;
  };
  const peer = (ip: string): string[] => ["-e", ip, "-r", "3500"];
  const results = [
    send(60, ...peer(outside)),
    send(60, "-y"),
    send(60, ...peer(neighbour)),
    send(-60, ...peer(outside)),
  ];
  const arrived = /tot_recv_msgs=[1-9]/;
  expect(await Promise.all(results)).toEqual(matching(arrived, arrived, /error 403/, /Cannot complete Allocation/));
  await network.kill("echo");
});
