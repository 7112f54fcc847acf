// What follows from the cluster's status, and from two of them in a row. What did not answer never counts as well.

import type { NodeStatus, ShardStatus, StatusResponse } from "@stentor/client/api";
import { count, shardName } from "./format.js";

/** Rates and changes that are kept. */
export const KEPT = 60;

export type Tone = "good" | "warn" | "bad" | "plain";
export interface State {
  tone: Tone;
  text: string;
}
export interface Picture {
  status: StatusResponse;
  atMs: number;
  /** Log entries per second of the shards that had a leader at both looks. */
  rates: Map<number, number>;
  /** Their sums, the newest last. */
  totals: number[];
  /** The newest first. */
  changes: (State & { atMs: number })[];
}

export function heldBy(status: StatusResponse, broker: string): ShardStatus[] {
  return status.shards.filter((shard) => shard.voters.includes(broker));
}

export function leaderOf(shard: ShardStatus): string {
  return shard.quorum ? shard.leader : "";
}

/** Entries that a replica has yet to apply; nothing if it did not answer. */
export function lagOf(shard: ShardStatus, broker: string): number | undefined {
  const replica = shard.replicas.find((replica) => replica.broker === broker);
  return replica && Math.max(0, Number(shard.lastLogIndex - replica.appliedIndex));
}

export function nodeState(status: StatusResponse, node: NodeStatus): State {
  if (node.state !== "up") return { tone: "bad", text: node.state };
  if (node.faults.length > 0) return { tone: "warn", text: "degraded" };
  if (!node.draining) return node.cordoned ? { tone: "plain", text: "cordoned" } : { tone: "good", text: "up" };
  const isEmpty = node.role === "broker" && heldBy(status, node.name).length === 0;
  return isEmpty ? { tone: "plain", text: "drained" } : { tone: "warn", text: "draining" };
}

export function shardState(shard: ShardStatus): State {
  if (!shard.quorum) return { tone: "bad", text: "no leader" };
  if (shard.splittingInto) return { tone: "warn", text: "splitting" };
  if (!shard.settled) return { tone: "warn", text: "moving" };
  const isWhole = shard.voters.every((voter) => lagOf(shard, voter) !== undefined);
  return isWhole ? { tone: "good", text: "healthy" } : { tone: "warn", text: "degraded" };
}

export function health({ nodes, shards }: StatusResponse): State {
  const down = nodes.filter((node) => node.state !== "up").map((node) => node.name);
  const such = (text: string): number => shards.filter((shard) => shardState(shard).text === text).length;
  const [leaderless, moving, degraded] = [such("no leader"), such("moving"), such("degraded")];
  const troubles = [
    down.length > 0 && `${down.length > 3 ? count(down.length, "node") : down.join(", ")} unreachable`,
    leaderless > 0 && `${count(leaderless, "shard")} without a leader`,
    degraded > 0 && `${count(degraded, "shard")} degraded`,
    moving > 0 && `${count(moving, "shard")} moving`,
    such("splitting") > 0 && `${count(such("splitting"), "shard")} splitting`,
  ].filter(Boolean);
  if (troubles.length === 0) return { tone: "good", text: "Healthy" };
  return { tone: leaderless > 0 ? "bad" : "warn", text: troubles.join(" · ") };
}

function* nodeChanges(before: StatusResponse, now: StatusResponse): Generator<State> {
  const known = new Map(before.nodes.map((node) => [node.name, nodeState(before, node).text]));
  for (const node of now.nodes) {
    const { tone, text } = nodeState(now, node);
    if (known.get(node.name) !== text) yield { tone, text: `${node.name} is ${text}` };
    known.delete(node.name);
  }
  for (const name of known.keys()) yield { tone: "plain", text: `${name} is no longer listed` };
}

function* shardChanges(before: ShardStatus, now: ShardStatus): Generator<State> {
  const name = shardName(now.shard);
  if (leaderOf(before) !== leaderOf(now)) {
    yield now.quorum
      ? { tone: "plain", text: `${name} is led by ${now.leader}` }
      : { tone: "bad", text: `${name} has no leader` };
  }
  for (const voter of now.voters.filter((voter) => !before.voters.includes(voter))) {
    yield { tone: "plain", text: `${name} has a new replica on ${voter}` };
  }
}

export function nextPicture(before: Picture | undefined, status: StatusResponse, atMs: number): Picture {
  const rates = new Map<number, number>();
  if (!before) return { status, atMs, rates, totals: [], changes: [] };
  const known = new Map(before.status.shards.map((shard) => [shard.shard, shard]));
  const changes = [...nodeChanges(before.status, status)];
  for (const shard of status.shards) {
    const old = known.get(shard.shard);
    if (shard.parent && !old?.parent) {
      changes.push({ tone: "plain", text: `${shardName(shard.shard)} was split off shard ${shard.parent}` });
    }
    if (!old) continue;
    changes.push(...shardChanges(old, shard));
    if (!old.quorum || !shard.quorum || atMs <= before.atMs) continue;
    rates.set(shard.shard, (Math.max(0, Number(shard.lastLogIndex - old.lastLogIndex)) * 1_000) / (atMs - before.atMs));
  }
  return {
    status,
    atMs,
    rates,
    totals: [...before.totals, sum([...rates.values()])].slice(-KEPT),
    changes: [...changes.map((change) => ({ ...change, atMs })), ...before.changes].slice(0, KEPT),
  };
}

export function sum(values: number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
