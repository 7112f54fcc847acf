// Checks uploads and downloads with real clients, a real balancer and real stores. tests/files.sh runs it.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { createWriteStream, readFileSync } from "node:fs";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { parseArgs } from "node:util";
import { exitOnSignals, run } from "../../web/tests/support/cluster.ts";
import { openFiles, uploadThroughKills, withPage } from "./browser.mjs";
import { GATEWAYS, MB, onPath, randomContent, Site } from "./site.mjs";

const USAGE = `--stores folder,seaweedfs   the stores to check
--megabytes 200             the file of the browser and of the download rate; at least 32
--large 2000                the second file of the memory check, in MB; 0: none
--rounds 5                  downloads from each server; their median counts
--small                     a folder and 32 MB, without the download rate, for make test`;
const { values: options } = parseArgs({
  options: {
    ...Object.fromEntries(["stores", "megabytes", "large", "rounds"].map((name) => [name, { type: "string" }])),
    small: { type: "boolean" },
    help: { type: "boolean" },
  },
});
if (options.help) {
  console.log(USAGE);
  process.exit(0);
}
const STORES = (options.stores ?? (options.small ? "folder" : "folder,seaweedfs")).split(",");
const BYTES = Number(options.megabytes ?? (options.small ? 32 : 200)) * MB;
const LARGE_BYTES = Number(options.large ?? (options.small ? 0 : 2_000)) * MB;
const MAX_GROWTH_BYTES = 64 * MB;
const USERS = Array.from({ length: 16 }, (_, at) => `user${at}`);

async function check(name, work) {
  try {
    const figures = await work();
    console.log(`${figures ? `  ${figures}\n` : ""}check ${name} ... ok`);
  } catch (error) {
    console.log(`${error.stack}\ncheck ${name} ... FAILED`);
    process.exitCode = 1;
  }
}

/** Uploads and downloads random bytes at the first gateway. */
async function roundTrip(site, bytes, user) {
  const [hash, path] = [createHash("sha256"), (await site.create(bytes, user)).headers.location];
  const { status, text } = await site.patch(path, 0, randomContent(bytes, hash), user);
  assert.equal(status, 204, text);
  assert.equal(await site.digest(path, user), hash.digest("hex"));
  assert.equal((await site.request("DELETE", path, {}, null, user)).status, 204);
}

/** The peak resident memory of a gateway during `work`, over what it has after a restart. */
async function growth(site, work) {
  await site.cluster.run("cluster", "stop", GATEWAYS[0]);
  await site.cluster.run("cluster", "start", GATEWAYS[0]);
  const folder = `/proc/${site.cluster.node(GATEWAYS[0]).pid}`;
  const memory = (name) => Number(new RegExp(`${name}:\\s*(\\d+)`).exec(readFileSync(`${folder}/status`, "utf8"))[1]) * 1024;
  const before = memory("VmRSS");
  await work();
  const bytes = memory("VmHWM") - before;
  const figures = `the gateway grew by ${(bytes / MB).toFixed(1)} MB, from ${(before / MB).toFixed(1)} MB`;
  assert(bytes <= MAX_GROWTH_BYTES, figures);
  return figures;
}

/** Downloads the same bytes from a gateway and from nginx in turn. Each has one event loop, TLS 1.3 and the same cipher. */
async function rate(site, path, version, minRatio) {
  const rates = [[], []];
  for (let round = 0; round < Number(options.rounds ?? 5); round++) {
    for (const [at, source] of [path, `https://127.0.0.1:${site.nginxPort}/static/content`].entries()) {
      const told = await run("curl", [...site.curl(source), version, "-f", "-o/dev/null", "-w%{size_download} %{time_total}"]);
      const [bytes, seconds] = told.split(" ").map(Number);
      assert.equal(bytes, BYTES);
      rates[at].push(bytes / seconds / MB);
    }
  }
  const [gateway, nginx] = rates.map((all) => all.toSorted((a, b) => a - b)[all.length >> 1]);
  const figures = `gateway ${gateway.toFixed(0)} MB/s, nginx ${nginx.toFixed(0)} MB/s, ratio ${(gateway / nginx).toFixed(2)}`;
  assert(gateway >= minRatio * nginx, figures);
  return figures;
}

async function storeAway(site) {
  const path = (await site.create(2)).headers.location;
  const [bringBack, began] = [site.takeStoreAway(), Date.now()];
  try {
    const refused = Promise.all([site.create(1), site.patch(path, 0, ["ab"]), site.request("HEAD", path)]);
    await site.call("Messages/Send", { conversation: "tea", text: "messages go on" });
    const outcomes = (await refused).map(({ status, headers }) => `${status} ${headers["stentor-reason"]}`);
    assert.deepEqual(outcomes, ["503 UNAVAILABLE", "503 UNAVAILABLE", "423 UNAVAILABLE"]);
  } finally {
    bringBack();
  }
  const seconds = (Date.now() - began) / 1_000;
  assert.equal((await site.patch(path, 0, ["ab"])).status, 204);
  return `refused after ${seconds.toFixed(1)} s`;
}

async function checkStore(site, store) {
  await site.start(store, options.small ? 1 : 3, USERS);
  const [hash, file, size] = [createHash("sha256"), join(site.pages, "content"), `${BYTES / MB} MB`];
  await pipeline(randomContent(BYTES, hash), createWriteStream(file));
  const digest = hash.digest("hex");
  let path;
  await withPage(site, async (page, gate) => {
    await check(`${store}: ${size} by tus-js-client while both gateways are killed`, async () => {
      const uploaded = await uploadThroughKills(site, page, gate, file, BYTES);
      path = uploaded.path;
      assert.equal(await site.digest(`https://127.0.0.1:${site.nginxPort}/${path}`), digest);
      return `resumed at ${uploaded.resumedAt.join(" and ")} MB`;
    });
    await check(`${store}: files in a browser tab`, () => openFiles(site, page));
  });
  if (!path) return;
  await check(`${store}: copy`, async () => {
    const copy = await site.call("Files/Copy", { conversation: "tea", id: path.split(".")[1], toConversation: "tea" });
    assert.equal(await site.digest(copy.url), digest);
  });
  for (const version of options.small ? [] : ["--http1.1", "--http2"]) {
    // The rate from SeaweedFS is reported only: it is that of a second server on the same cores.
    await check(`${store}: download rate with ${version}`, () => rate(site, path, version, store === "folder" ? 0.5 : 0));
  }
  for (const bytes of [BYTES, LARGE_BYTES].filter(Boolean)) {
    await check(`${store}: memory for ${bytes / MB} MB`, () => growth(site, () => roundTrip(site, bytes)));
  }
  const together = () => Promise.all(USERS.map((user) => roundTrip(site, BYTES / 4, user)));
  await check(`${store}: memory for ${USERS.length} users with ${BYTES / 4 / MB} MB each`, () => growth(site, together));
  await check(`${store}: the store is away`, () => storeAway(site));
}

exitOnSignals();
for (const store of STORES) {
  assert(["folder", "seaweedfs"].includes(store), USAGE);
  assert(store === "folder" || onPath("weed"), "SeaweedFS needs `weed` or `micromamba` on PATH");
  const site = new Site();
  await checkStore(site, store).finally(() => site.cluster.down());
}
