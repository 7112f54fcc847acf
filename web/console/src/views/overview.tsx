// The cluster at a glance: figures, nodes by zone, moves, and what has changed.

import type { NodeStatus, ShardStatus } from "@stentor/client/api";
import type { VNode } from "preact";
import { ChangeBroker, Rebalance } from "../actions/placement.js";
import { admin } from "../api.js";
import { clock, count, moment, number, shardName } from "../format.js";
import { useLive } from "../live.js";
import { Badge, Card, Facts, Loaded, Title } from "../parts/basic.js";
import { Action } from "../parts/confirm.js";
import { Moves } from "../parts/moves.js";
import { Regions } from "../parts/regions.js";
import { SearchState } from "../parts/search.js";
import { Pager, usePages } from "../parts/table.js";
import { heldBy, leaderOf, nodeState, shardState, sum } from "../picture.js";
import { usePoll } from "../poll.js";
import { href } from "../route.js";

/** Shards that are drawn in a broker. */
const DRAWN = 48;
/** Changes on one page. */
const CHANGES = 6;
/** As for the alert StentorClockOff. */
const CLOCK_OFF_MS = 1_000;

function locationOf({ region, zone }: NodeStatus): string {
  if (!region) return zone && `Zone ${zone}`;
  return zone ? `Region ${region}, zone ${zone}` : `Region ${region}`;
}

export function Overview(): VNode {
  const { status } = useLive();
  const nodes = status.nodes.toSorted(
    (a, b) => a.role.localeCompare(b.role) || a.name.localeCompare(b.name, "en", { numeric: true }),
  );
  const zones = [...new Set(nodes.map(locationOf))].sort();
  return (
    <>
      <Title text="Overview">
        <Action text="Rebalance">
          <Rebalance />
        </Action>
      </Title>
      <Figures />
      <Regions status={status} />
      <div class="zones">
        {zones.map((zone) => (
          <section key={zone} class="zone" aria-label={zone || "Nodes without a zone"}>
            <h2>{zone || "Nodes without a zone"}</h2>
            {nodes
              .filter((node) => locationOf(node) === zone)
              .map((node) => (
                <Node key={node.name} node={node} />
              ))}
          </section>
        ))}
      </div>
      <small class="quiet" aria-hidden="true">
        Each square is a replica, and a filled one leads its shard. M is the meta shard.
      </small>
      <div class="halves">
        <Planned />
        <Changes />
      </div>
      <Facts
        of={{
          Cluster: status.clusterId,
          "Placement version": number(status.placementVersion),
          "Last backup": status.backupMs ? moment(status.backupMs) : "none",
          Search: <SearchState />,
        }}
      />
    </>
  );
}

function Share<T>({ of, well }: { of: T[]; well: (one: T) => boolean }): VNode {
  return (
    <>
      <span class={of.every(well) ? "" : "bad"}>{number(of.filter(well).length)}</span>{" "}
      <small>of {number(of.length)}</small>
    </>
  );
}

function Figures(): VNode {
  const { status, totals } = useLive();
  const isUp = (node: NodeStatus): boolean => node.state === "up";
  const workers = status.nodes.filter((node) => node.role === "worker");
  const [rate, peak] = [totals.at(-1), Math.max(1, ...totals)];
  const points = totals.map((total, place) => `${place / Math.max(1, totals.length - 1)},${1 - total / peak}`);
  return (
    <Facts
      look="tiles"
      of={{
        "Brokers up": <Share of={status.nodes.filter((node) => node.role === "broker")} well={isUp} />,
        "Gateways up": <Share of={status.nodes.filter((node) => node.role === "gateway")} well={isUp} />,
        ...(workers.length > 0 && { "Workers up": <Share of={workers} well={isUp} /> }),
        "Shards led": <Share of={status.shards} well={(shard) => shard.quorum} />,
        Connections: number(sum(status.nodes.filter(isUp).map((node) => node.connections))),
        "Largest lag": number(Math.max(0, ...status.nodes.map((node) => Number(node.lag)))),
        "Log entries/s": (
          <>
            {rate === undefined ? "–" : number(rate)}
            <svg viewBox="0 0 1 1" preserveAspectRatio="none" aria-hidden="true">
              <polyline points={points.join(" ")} />
            </svg>
          </>
        ),
      }}
    />
  );
}

function Node({ node }: { node: NodeStatus }): VNode {
  const { status, rates } = useLive();
  const { name, draining } = node;
  const held = heldBy(status, name);
  const told = (value: number | bigint): string => (node.state === "up" ? number(value) : "–");
  const rate = sum(held.filter((shard) => leaderOf(shard) === name).map(({ shard }) => rates.get(shard) ?? 0));
  const offMs = Math.abs(Number(node.aheadMs ?? 0));
  const isBroker = node.role === "broker";
  const figures = isBroker
    ? {
        Leads: number(node.leaders),
        Replicas: number(held.length),
        Lag: told(node.lag),
        "Entries/s": rates.size > 0 ? told(rate) : "–",
      }
    : node.role === "worker"
      ? { Runs: node.consumers.filter((kind) => kind !== "group").join(", ") || "–" }
      : { Connections: told(node.connections) };
  return (
    <article class={node.state === "up" ? "card node" : "card node down"} aria-label={name}>
      <div class="row">
        <h3>{isBroker ? <a href={href("shards", name)}>{name}</a> : name}</h3>
        <Badge {...nodeState(status, node)} />
        {isBroker && (
          <Action text={draining ? "Resume" : "Drain"} of={name}>
            <ChangeBroker broker={name} resume={draining} />
          </Action>
        )}
      </div>
      <Facts of={{ ...figures, Version: node.version || "–" }} />
      {held.length > 0 && <Held broker={name} shards={held} />}
      {offMs > CLOCK_OFF_MS && <p class="note warn">Its clock differs by {number(offMs)} ms.</p>}
      {node.faults
        .filter(({ kind }) => kind !== "clock")
        .map(({ kind, peer, text }) => (
          <p key={kind + peer} class="note warn">
            Fault: {text}.
          </p>
        ))}
    </article>
  );
}

/** A picture of what the view of shards says in words. */
function Held({ broker, shards }: { broker: string; shards: ShardStatus[] }): VNode {
  return (
    <div class="cells" aria-hidden="true">
      {shards.slice(0, DRAWN).map((shard) => {
        const { tone, text } = shardState(shard);
        const role = leaderOf(shard) === broker ? "leader" : "follower";
        return (
          <span key={shard.shard} class={`${role} ${tone}`} title={`${shardName(shard.shard)}: ${role}, ${text}`}>
            {shard.shard || "M"}
          </span>
        );
      })}
      {shards.length > DRAWN && `+${number(shards.length - DRAWN)}`}
    </div>
  );
}

function Planned(): VNode {
  const moving = useLive().status.shards.filter((shard) => shardState(shard).text === "moving");
  const plan = usePoll((options) => admin.preview({}, options));
  return (
    <Card title="Moves">
      {moving.length > 0 && (
        <p class="note warn">
          <a href={href("shards", "moving")}>{count(moving.length, "shard")} moving now</a>
        </p>
      )}
      <Loaded from={plan}>
        {({ moves, leaders }) => (
          <>
            {moves.length > 0 ? (
              <Moves label="Waiting moves" moves={moves} />
            ) : (
              <p class="quiet">No replica waits to move.</p>
            )}
            {leaders.length > 0 && <p>A rebalance would change {count(leaders.length, "leader")}.</p>}
          </>
        )}
      </Loaded>
    </Card>
  );
}

function Changes(): VNode {
  const { changes } = useLive();
  const pages = usePages();
  const end = Number(pages.after) + CHANGES;
  return (
    <Card title="Changes">
      {changes.length === 0 ? (
        <p class="quiet">None since this page was opened.</p>
      ) : (
        <ol class="changes">
          {changes.slice(end - CHANGES, end).map(({ atMs, tone, text }) => (
            <li key={`${atMs} ${text}`}>
              <span class="quiet">{clock(atMs)}</span> <span class={tone}>{text}</span>
            </li>
          ))}
        </ol>
      )}
      <Pager pages={pages} next={end < changes.length ? String(end) : ""} />
    </Card>
  );
}
