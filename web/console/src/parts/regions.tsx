// What the loss of each region does.

import type { StatusResponse } from "@stentor/client/api";
import type { VNode } from "preact";
import { count, number } from "../format.js";
import { Badge, Card, Facts } from "./basic.js";

/** As for the alert StentorStandbyLagging. */
const MAX_LAG_MS = 10_000;

function Standby({ status }: { status: StatusResponse }): VNode {
  const lags = status.shards.map(({ standbyLagMs }) => Number(standbyLagMs));
  const lagMs = Math.max(0, ...lags);
  if (Number.isNaN(lagMs)) return <Badge tone="warn" text="standby; its lag is unknown" />;
  return <Badge tone={lagMs > MAX_LAG_MS ? "warn" : "good"} text={`standby, ${number(lagMs)} ms behind`} />;
}

function Loss({ status, region }: { status: StatusResponse; region: string }): VNode {
  const names = new Set(status.nodes.filter((node) => node.region === region).map(({ name }) => name));
  const stopped = status.shards.filter(
    ({ voters }) => 2 * voters.filter((it) => names.has(it)).length >= voters.length,
  );
  if (!stopped.length) return <Badge tone="good" text="its loss is survived" />;
  const hasAllVotes = status.shards.every(({ voters }) => voters.every((it) => names.has(it)));
  if (status.regions?.standby && hasAllVotes) return <Badge tone="good" text="primary; its loss needs a promotion" />;
  return <Badge tone="warn" text={`its loss stops ${count(stopped.length, "shard")}`} />;
}

/** Nothing in a cluster without regions. */
export function Regions({ status }: { status: StatusResponse }): VNode | null {
  const brokers = status.nodes.filter(({ role, region }) => role === "broker" && region);
  const regions = [...new Set(brokers.map(({ region }) => region))].sort();
  if (!regions.length) return null;
  const state = (region: string): VNode =>
    region === status.regions?.standby ? <Standby status={status} /> : <Loss status={status} region={region} />;
  return (
    <Card title="Regions">
      <Facts of={Object.fromEntries(regions.map((region) => [region, state(region)]))} />
    </Card>
  );
}
