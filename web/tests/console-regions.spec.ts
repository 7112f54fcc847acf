// The console of a cluster with two regions.

import { expect, test } from "@playwright/test";
import { Cluster } from "./support/cluster.js";
import { expectAccessible } from "./support/pages.js";

test("the overview says which loss of a region is survived", async ({ page }) => {
  const cluster = new Cluster();
  try {
    await cluster.run("cluster", "up", "--brokers=1", "--shards=2", "--regions=a");
    await page.goto(`${cluster.url()}/console/#token=${await cluster.run("token", "--admin")}`);
    const regions = page.getByRole("region", { name: "Regions" }).getByRole("definition");
    await expect(regions).toHaveText(["its loss stops 3 shards"]);
    await cluster.run("admin", "region", "set", "--standby=b");
    await cluster.run("cluster", "add", "--role=broker", "--region=b");
    await expect(regions).toHaveText(["primary; its loss needs a promotion", /^standby, [\d,]+ ms behind$/]);
    await expect(page.getByRole("region", { name: "Region b" }).getByRole("article")).toHaveCount(1);
    await expectAccessible(page);
  } finally {
    await cluster.down();
  }
});
