// The checks of files that need Chromium. tus-js-client runs as npm publishes it, with its default options.
import assert from "node:assert/strict";
import { once } from "node:events";
import { copyFileSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { chromium } from "@playwright/test";
import { until } from "../../web/tests/support/cluster.ts";
import { GATEWAYS, MB, onPath } from "./site.mjs";

/** A TCP relay that passes on `limit` bytes of its clients, so that a kill always falls into the upload. */
class Gate {
  passed = 0;
  limit = Infinity;
  #clients = new Set();

  constructor(port) {
    this.server = createServer((client) => {
      const upstream = connect(port, "127.0.0.1");
      this.#clients.add(client);
      for (const socket of [client, upstream]) {
        socket.setNoDelay().on("error", () => {});
        socket.on("close", () => [client, upstream].map((it) => it.destroy()));
      }
      upstream.pipe(client);
      client.on("data", (chunk) => {
        upstream.write(chunk);
        this.passed += chunk.length;
        if (this.passed >= this.limit) client.pause();
      });
    }).listen(0, "127.0.0.1");
  }

  openTo(limit) {
    this.limit = limit;
    for (const client of this.#clients) client.resume();
  }
}

/** Runs `check` with a page that nginx serves through a gate. */
export async function withPage(site, check) {
  writeFileSync(join(site.pages, "index.html"), '<input type="file"><script src="tus.min.js"></script>');
  copyFileSync("node_modules/tus-js-client/dist/tus.min.js", join(site.pages, "tus.min.js"));
  const gate = new Gate(site.nginxPort);
  await once(gate.server, "listening");
  const browser = await chromium.launch({ executablePath: onPath("chromium"), args: ["--disable-gpu", "--no-proxy-server"] });
  try {
    const page = await browser.newPage({ ignoreHTTPSErrors: true });
    await page.goto(`https://127.0.0.1:${gate.server.address().port}/static/index.html`);
    return await check(page, gate);
  } finally {
    await browser.close();
    gate.server.close();
  }
}

/** Uploads a file, and returns its address or the error. */
async function upload(page, site, file, endpoint = new URL("/files", page.url()).href) {
  await page.setInputFiles("input", file);
  const inPage = ([endpoint, token]) =>
    new Promise((resolve) => {
      const [file] = document.querySelector("input").files;
      const upload = new tus.Upload(file, {
        endpoint,
        headers: { authorization: `Bearer ${token}` },
        metadata: { conversation: "tea", filename: file.name, filetype: file.type },
        onSuccess: () => resolve({ url: upload.url }),
        onError: (error) => resolve({ error: error.message }),
      });
      upload.start();
    });
  return page.evaluate(inPage, [endpoint, site.token()]);
}

/** Uploads `file` while each gateway is killed once. Returns the file's path and the offsets of the `PATCH` requests. */
export async function uploadThroughKills(site, page, gate, file, bytes) {
  const [requests, offsets] = [[], []];
  page.on("request", (request) => {
    requests.push(request.method());
    if (request.method() === "PATCH") offsets.push(Number(request.headers()["upload-offset"]));
  });
  let ended;
  const serving = async (name) => (await site.metric(name, 'file_buffer_bytes{pool="uploads"}')) > 0;
  const passUpTo = async (part) => {
    gate.openTo(part * bytes);
    await until(`${part * 100} % are sent`, () => ended || gate.passed >= gate.limit);
    assert(!ended, `the upload has ended early: ${JSON.stringify(ended)}`);
  };
  gate.openTo(0.35 * bytes);
  const uploading = upload(page, site, file).then((result) => (ended = result), (error) => (ended = { error }));
  await passUpTo(0.35);
  const [first, second] = (await serving(GATEWAYS[0])) ? GATEWAYS : GATEWAYS.toReversed();
  const kill = async (name) => {
    assert(await serving(name), `${name} does not serve the upload`);
    await until(`${name} has stored a piece`, () => site.metric(name, "uploaded_bytes_total"));
    await site.cluster.run("cluster", "kill", name);
  };
  await kill(first);
  await passUpTo(0.7);
  await site.cluster.run("cluster", "start", first);
  await kill(second);
  gate.openTo(Infinity);
  const { url, error } = await uploading;
  await site.cluster.run("cluster", "start", second);
  assert(url, error);
  assert.equal(requests.filter((it) => it === "POST").length, 1, `the upload has started again: ${requests}`);
  assert(new Set(offsets).size >= 3, `the upload has not resumed twice: ${offsets}`);
  return { path: new URL(url).pathname.slice(1), resumedAt: offsets.slice(1).map((it) => (it / MB).toFixed(1)) };
}

/** One second of silence. */
function wave() {
  const file = Buffer.alloc(8_044, 128);
  file.write("52494646641f000057415645666d74201000000001000100401f0000401f00000100080064617461401f0000", "hex");
  return file;
}

/** From another origin: a page and a drawing are saved under their names and never run, and sound plays in a tab. */
export async function openFiles(site, page) {
  const gateway = `https://${site.cluster.node(GATEWAYS[0]).quic}`;
  const address = async (name, mimeType, content) => {
    const { url, error } = await upload(page, site, { name, mimeType, buffer: Buffer.from(content) }, `${gateway}/files`);
    assert(url, error);
    const { files } = await site.call("Files/Get", { conversation: "tea", ids: [url.split(".").at(-1)] });
    return `${gateway}/${files[0].url}`;
  };
  for (const [name, type, content] of [
    ["报告 1; 100%.html", "text/html", "<script>document.title = 'ran'</script>"],
    ["ä.svg", "image/svg+xml", "<svg xmlns='http://www.w3.org/2000/svg' onload='document.title = 1'/>"],
    ["empty.txt", "text/plain", ""],
  ]) {
    const url = await address(name, type, content);
    const [download] = await Promise.all([page.waitForEvent("download"), page.evaluate((url) => location.assign(url), url)]);
    assert.deepEqual([download.suggestedFilename(), await download.failure(), await page.title()], [name, null, ""]);
  }
  await page.goto(await address("tone.wav", "audio/wav", wave()));
  await until("the tab has loaded the sound", () => page.evaluate(() => document.querySelector("video")?.duration === 1));
}
