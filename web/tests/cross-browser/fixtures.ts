// Each test has a cluster and browsers in a network namespace, so no browser can reach its vendor's services.

import { writeFileSync } from "node:fs";
import { test as base, expect } from "@playwright/test";
import { Cluster, keepLogs } from "../support/cluster.js";
import { Network } from "../support/network.js";
import { WIDE } from "../support/pages.js";
import { Profile } from "./profile.js";
import { ENGINES } from "./webdriver.js";

export interface Options {
  engine: keyof typeof ENGINES;
}

export interface Fixtures {
  network: Network;
  cluster: Cluster;
  /** Starts a browser with a new profile. `name` is that of its log, and of its screenshot after a failure. */
  open(name: string, url: string): Promise<Profile>;
}

export const test = base.extend<Options & Fixtures>({
  engine: ["firefox", { option: true }],
  network: async ({ engine: _ }, use) => {
    const network = await Network.create();
    await use(network);
    await network.close();
  },
  cluster: async ({ network }, use, info) => {
    const [began, cluster] = [Date.now(), new Cluster(network.enter)];
    await use(await cluster.up());
    await cluster.down();
    if (info.status !== info.expectedStatus) keepLogs(info.outputPath("logs"), began);
  },
  open: async ({ engine, cluster, network }, use, info) => {
    const profiles = new Map<string, Profile>();
    await use(async (name, url) => {
      const profile = new Profile(await ENGINES[engine](cluster, network, name));
      if (!profiles.size) console.log(profile.driver.version);
      profiles.set(name, profile);
      await profile.driver.send("SetWindowRect", WIDE);
      await profile.load(url);
      return profile;
    });
    // An interrupt also ends the way into the namespace, and after a timeout a browser may hang.
    const mayRespond = info.status !== "interrupted" && info.status !== "timedOut";
    for (const [name, profile] of mayRespond ? profiles : []) {
      expect.soft(await profile.faults(), `faults of ${name}`).toEqual([]);
      if (info.status === info.expectedStatus) continue;
      const picture = await profile.driver.send<string>("TakeScreenshot", { full: false });
      writeFileSync(info.outputPath(`${name}.png`), picture, "base64");
    }
    await Promise.all([...profiles.values()].map(({ driver }) => driver.close()));
  },
});
