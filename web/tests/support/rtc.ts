// Tests of calls: cluster, coturn, LiveKit and a Chromium with fake devices, all in one network namespace.

import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { type Browser, type BrowserContext, type BrowserType, expect, type Page } from "@playwright/test";
import { Client } from "../../../clients/web/src/node.js";
import { test as base, FIGURES, REPLICATED } from "./chat.js";
import { LAUNCH } from "./chromium.js";
import { Cluster } from "./cluster.js";
import { ROOT } from "./docs.js";
import { Network } from "./network.js";
import { WIDE, watch } from "./pages.js";

/** LiveKit's server, which `make calls-test` names. */
export const LIVEKIT: string | undefined = process.env.STENTOR_LIVEKIT;

/** A browser behind a firewall that lets nothing through but TURN. */
export const FIREWALLED = `RTCPeerConnection = class extends RTCPeerConnection {
  constructor(given) { super({ ...given, iceTransportPolicy: "relay" }); }
  setConfiguration(given) { super.setConfiguration({ ...given, iceTransportPolicy: "relay" }); }
}`;

/** The media servers in a cluster's `[calls]`. "livekit" includes coturn. */
export type Servers = "none" | "turn" | "livekit";

const SECRET = randomBytes(24).toString("hex");
const [TURN_PORT, LIVEKIT_PORT] = [3478, 7880];

/** The folder of coturn's programs. */
export function coturn(): string {
  return execFileSync(join(ROOT, "tests/servers/coturn.sh"), { encoding: "utf8" }).trim();
}

/** The command that runs coturn as the chart and Compose do. */
export function deployedTurn(network: Network, ip: string, secretFile: string): string[] {
  const variables = [`PATH=${coturn()}:${process.env.PATH}`, `TMPDIR=${network.dir}`, `TURN_IP=${ip}`];
  return ["env", ...variables, "sh", join(ROOT, "deploy/compose/coturn.sh"), secretFile];
}

async function startTurn(network: Network): Promise<Record<string, string>> {
  const secretFile = network.write("turn.secret", `${SECRET}\n`);
  const command = deployedTurn(network, "127.0.0.1", secretFile);
  await network.serve("coturn", TURN_PORT, [...command, "--no-tls", "--allow-loopback-peers"]);
  return {
    STENTOR__CALLS__STUN_URLS: JSON.stringify([`stun:127.0.0.1:${TURN_PORT}`]),
    STENTOR__CALLS__TURN_URLS: JSON.stringify([`turn:127.0.0.1:${TURN_PORT}`]),
    STENTOR__CALLS__TURN_SECRET_FILE: secretFile,
  };
}

async function startLiveKit(network: Network): Promise<Record<string, string>> {
  if (!LIVEKIT) throw new Error("STENTOR_LIVEKIT is not set; run `make calls-test`");
  const settings = {
    port: LIVEKIT_PORT,
    bind_addresses: ["127.0.0.1"],
    keys: { stentor: SECRET },
    room: { auto_create: false },
    // The short beeps of a fake microphone count as speech.
    audio: { min_percentile: 1, active_level: 70 },
    rtc: {
      udp_port: 7882,
      tcp_port: 7881,
      node_ip: "127.0.0.1",
      use_external_ip: false,
      enable_loopback_candidate: true,
      stun_servers: [`127.0.0.1:${TURN_PORT}`],
    },
  };
  const file = network.write("livekit.yaml", JSON.stringify(settings));
  await network.serve("livekit", LIVEKIT_PORT, [LIVEKIT, "--config", file]);
  return {
    STENTOR__CALLS__LIVEKIT_URL: `ws://127.0.0.1:${LIVEKIT_PORT}`,
    STENTOR__CALLS__LIVEKIT_KEY: "stentor",
    STENTOR__CALLS__LIVEKIT_SECRET_FILE: network.write("livekit.secret", SECRET),
  };
}

/** Starts those that do not run, as "coturn" and "livekit". Returns the variables that configure nodes for them. */
export async function startServers(network: Network, servers: Servers): Promise<Record<string, string>> {
  if (servers === "none") return {};
  return { ...(await startTurn(network)), ...(servers === "livekit" && (await startLiveKit(network))) };
}

/** Lets `received` find the page's connections, whichever library made them. */
function preparePage(): void {
  // Chromium takes a machine with only loopback to be offline.
  Object.defineProperty(Navigator.prototype, "onLine", { get: () => true });
  const connections: RTCPeerConnection[] = [];
  const Recorded = class extends RTCPeerConnection {
    constructor(configuration?: RTCConfiguration) {
      super(configuration);
      connections.push(this);
    }
  };
  Object.assign(globalThis, { RTCPeerConnection: Recorded, recordedConnections: connections });
}

export interface Received {
  /** Decoded frames by incoming stream. */
  video: Record<string, number>;
  /** Audio energy by incoming stream. It grows only while the page plays the stream. */
  audio: Record<string, number>;
  /** The type of the local candidate of each connected peer connection, such as "host" or "relay". */
  paths: string[];
  /** Peer connections that are not closed. */
  open: number;
}

/** What the browser's own statistics say about the page's open peer connections. */
export function received(page: Page): Promise<Received> {
  return page.evaluate(async () => {
    const all: Received = { video: {}, audio: {}, paths: [], open: 0 };
    const connections: RTCPeerConnection[] = Reflect.get(globalThis, "recordedConnections");
    for (const [at, connection] of connections.entries()) {
      if (connection.signalingState === "closed") continue;
      all.open++;
      const report = await connection.getStats();
      report.forEach((stat) => {
        if (stat.type === "inbound-rtp" && stat.kind === "video")
          all.video[`${at}/${stat.id}`] = stat.framesDecoded ?? 0;
        if (stat.type === "inbound-rtp" && stat.kind === "audio")
          all.audio[`${at}/${stat.id}`] = stat.totalAudioEnergy ?? 0;
        const pair = stat.type === "transport" && report.get(stat.selectedCandidatePairId);
        if (pair) all.paths.push(report.get(pair.localCandidateId).candidateType);
      });
    }
    return all;
  });
}

/** Waits until at least so many incoming streams have decoded new frames, and have played new sound. */
export async function expectMedia(page: Page, wanted: { video: number; audio: number }): Promise<void> {
  const before = await received(page);
  const flowing = async (): Promise<typeof wanted> => {
    const now = await received(page);
    const grown = (kind: "video" | "audio", by: number): number =>
      Math.min(
        wanted[kind],
        Object.entries(now[kind]).filter(([id, sum]) => sum > (before[kind][id] ?? 0) + by).length,
      );
    return { video: grown("video", 1), audio: grown("audio", 0.001) };
  };
  await expect.poll(flowing, { intervals: [200] }).toEqual(wanted);
}

/** Each fake camera makes 10 frames a second, and each fake microphone beeps. */
function launch(chromium: BrowserType, network: Network, ...more: string[]): Promise<Browser> {
  return chromium.launch({
    executablePath: network.wrap("chromium", LAUNCH.executablePath as string),
    args: [
      ...(LAUNCH.args ?? []),
      "--use-fake-device-for-media-stream=device-count=2,fps=10",
      "--allow-loopback-in-peer-connection",
      ...more,
    ],
  });
}

interface Fixtures {
  /** An option: `test.use({ servers: "turn" })`. Tests in a row with the same value share a cluster. */
  servers: Servers;
  /** A device in the test's process, without media. */
  connect(user: string): Promise<Client>;
}

interface WorkerFixtures {
  network: Network;
  current: { key?: string; cluster?: Cluster };
}

export const test = base.extend<Fixtures, WorkerFixtures>({
  servers: ["none", { option: true }],
  network: [
    async ({ browserName: _ }, use) => {
      const network = await Network.create();
      await use(network);
      await network.close();
    },
    { scope: "worker" },
  ],
  browser: [
    async ({ playwright, network }, use) => {
      // This grants camera and microphone, and shares a fake screen.
      const browser = await launch(playwright.chromium, network, "--use-fake-ui-for-media-stream");
      await use(browser);
      await browser.close();
    },
    { scope: "worker" },
  ],
  current: [
    // It names `network` so that the cluster stops first.
    async ({ network: _ }, use) => {
      const current: { cluster?: Cluster } = {};
      await use(current);
      await current.cluster?.down();
    },
    { scope: "worker", timeout: 120_000 },
  ],
  cluster: async ({ current, network, servers, size }, use, { file }) => {
    const [key, env] = [`${file} ${servers}`, await startServers(network, servers)];
    if (!current.cluster || current.key !== key) {
      await current.cluster?.down();
      current.cluster = undefined;
      const cluster = new Cluster(network.enter);
      Object.assign(cluster.env, env);
      [current.key, current.cluster] = [key, await cluster.up({ ...(FIGURES && REPLICATED), ...size })];
    }
    await use(current.cluster);
  },
  // A context with `permissions` is in a second Chromium, which denies all others and cannot share the screen.
  newBrowser: async ({ browser, playwright, network }, use) => {
    const made = new Map<BrowserContext, string[]>();
    let strict: Promise<Browser> | undefined;
    await use(async (options) => {
      if (options?.permissions) strict ??= launch(playwright.chromium, network);
      const host = (options?.permissions && (await strict)) || browser;
      const context = await host.newContext({ viewport: WIDE, ...options });
      made.set(context, await watch(context));
      await context.addInitScript(preparePage);
      return context;
    });
    await Promise.all([...made.keys()].map((context) => context.close()));
    await (await strict)?.close();
    expect([...made.values()].flat()).toEqual([]);
  },
  connect: async ({ cluster, network }, use) => {
    const clients: Client[] = [];
    await use(async (user) => {
      const url = await network.forward(cluster.url());
      const client = new Client({ url, token: await cluster.token(user, `sdk-${clients.length}`) });
      clients.push(client);
      await client.ready;
      return client;
    });
    await Promise.all(clients.map((client) => client.close()));
  },
});
