// The object store's row in the table of misbehaving peers.

import assert from "node:assert/strict";
import { Bucket } from "./support/peers/bucket.js";
import { Relay } from "./support/peers/relay.js";
import { survivesItsPeer } from "./support/peers/table.js";
import { Tus } from "./support/tus.js";

survivesItsPeer("The object store", async (cluster) => {
  const bucket = await Bucket.start(cluster);
  const relay = await Relay.start(bucket.port);
  await cluster.up({ flags: bucket.configure(cluster, relay.port) });
  await cluster.run("conversation", "create", "--kind=group", "--id=tea");
  const tus = new Tus(cluster, cluster.file.admin_token);
  let refused = "";
  const submit = async (item: string): Promise<void> => {
    const path = await tus.create(item.length);
    if (item === refused) bucket.refused = path.split(".").at(-1);
    await tus.write(path, item);
    assert.equal(await tus.read(path), item);
  };
  // A full pool has many connections that can die.
  bucket.latencyMs = 200;
  await Promise.allSettled(Array.from({ length: 40 }, () => submit("warm")));
  bucket.latencyMs = 0;
  const throttle = (isOn: boolean): void => {
    bucket.isThrottling = isOn;
  };
  const refuse = (item: string): void => {
    refused = item;
  };
  return { peer: { relay, throttle, refuse }, submit };
});
