// A browser that has used the chat of a released version. The README beside the fixtures says what they hold.

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { expect } from "@playwright/test";
import { Tab, test } from "./support/chat.js";
import { Cluster } from "./support/cluster.js";
import { RELEASED } from "./support/released.js";

const BOB = ["--user=bob", "--device=laptop"];
const READ = ["from the browser", "from the laptop"];
const RELEASES = { "0.3.0": "465fcf0", "0.4.0": "8316c18f" };

for (const [version, commit] of Object.entries(RELEASES))
  test(`a device store of ${version} opens offline, and its encrypted conversation continues`, async ({
    newBrowser,
  }) => {
    const cluster = new Cluster();
    execFileSync("tar", ["-xzf", join(RELEASED, commit, "browser-cluster.tar.gz"), "-C", cluster.dir]);
    await cluster.run("cluster", "up");
    const origin = JSON.parse(String(gunzipSync(readFileSync(join(RELEASED, commit, "browser.json.gz")))));
    const context = await newBrowser({
      storageState: { cookies: [], origins: [{ ...origin, origin: cluster.url() }] },
    });

    // The stored token has expired, which a device without a connection cannot know.
    const offline = new Tab(await context.newPage());
    await offline.page.addInitScript("delete window.WebTransport");
    await offline.page.routeWebSocket(/stentor/, (socket) => socket.close());
    await offline.page.goto(`${cluster.url()}/chat/`);
    await expect(offline.texts).toHaveText([...READ, "queued offline"]);
    await expect(offline.page.getByRole("img", { name: "Waiting to be sent" })).toHaveCount(1);
    await offline.page.close();

    const ann = new Tab(await context.newPage());
    await ann.page.goto(`${cluster.url()}/chat/#token=${await cluster.token("ann")}`);
    await expect(ann.message("queued offline")).toHaveAttribute("data-seq", /\d/);
    await cluster.run("send", "vault", "new from the laptop", ...BOB);
    await expect(ann.message("new from the laptop")).toBeVisible();
    await ann.say("new from the browser");
    await expect(ann.message("new from the browser")).toHaveAttribute("data-seq", /\d/);

    const all = [...READ, "not received yet", "queued offline", "new from the laptop", "new from the browser"];
    await expect(ann.texts).toHaveText(all);
    await expect(ann.room("Vault").getByRole("img", { name: "End-to-end encrypted" })).toBeVisible();
    const history = await cluster.run("history", "vault", "--kind=message", "--linearizable", "--json", ...BOB);
    expect(history.split("\n").flatMap((line) => JSON.parse(line).body || [])).toEqual(all);
    await cluster.down();
  });

test("the WebAssembly module is served at both of its released addresses", async ({ cluster }) => {
  for (const path of ["/stentor-mls.wasm", "/chat/chat.wasm"]) {
    const response = await fetch(cluster.url() + path);
    expect(response.headers.get("content-type"), path).toBe("application/wasm");
    expect(WebAssembly.validate(await response.arrayBuffer()), path).toBe(true);
  }
});
