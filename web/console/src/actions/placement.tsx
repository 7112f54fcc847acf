// Changes of where replicas and leaders are. None can be confirmed without a current preview.

import { BrokerAction, type PreviewResponse } from "@stentor/client/api";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { admin } from "../api.js";
import { count, number, shardName } from "../format.js";
import { useLive } from "../live.js";
import { Loaded, Problem } from "../parts/basic.js";
import { Confirm } from "../parts/confirm.js";
import { Moves } from "../parts/moves.js";
import { Table } from "../parts/table.js";
import { lagOf, leaderOf } from "../picture.js";
import { type Polled, usePoll } from "../poll.js";

const STALE = "The console's data is stale.";

function usePreview(request: Parameters<typeof admin.preview>[0]): Polled<PreviewResponse> & { ready: boolean } {
  const polled = usePoll((options) => admin.preview(request, options), [JSON.stringify(request)], 1_000);
  const { stale } = useLive();
  const failure = polled.failure ?? (stale ? { message: STALE } : undefined);
  return { ...polled, failure, ready: polled.value !== undefined && !failure };
}

function Preview({ of }: { of: Polled<PreviewResponse> }): VNode {
  if (of.failure) return <Problem failure={of.failure} />;
  return (
    <Loaded from={of}>
      {({ moves, leaders, underWay }) => (
        <>
          <h3>{moves.length > 0 ? count(moves.length, "replica") : "No replica"} will move</h3>
          <Moves label="Replicas that move" moves={moves} />
          {leaders.length > 0 && <h3>{count(leaders.length, "leader")} will change</h3>}
          <Moves label="Leaders that change" moves={leaders} />
          {underWay.length > 0 && (
            <p class="note warn">Moving already, or without a leader: {count(underWay.length, "shard")}.</p>
          )}
        </>
      )}
    </Loaded>
  );
}

export function ChangeBroker({ broker, resume }: { broker: string; resume: boolean }): VNode {
  const value = { broker, action: resume ? BrokerAction.RESUME : BrokerAction.DRAIN };
  const preview = usePreview({ change: { case: "changeBroker", value } });
  const verb = resume ? "Resume" : "Drain";
  async function act(): Promise<string> {
    await admin.changeBroker(value);
    return resume ? `${broker} takes replicas again.` : `The drain of ${broker} has begun.`;
  }
  return (
    <Confirm title={`${verb} ${broker}`} verb={verb} ready={preview.ready} act={act}>
      <p>
        {resume
          ? "The broker gets its share of replicas again. This also cancels its removal, if one has begun."
          : "The broker gives its replicas to others and gets none until it is resumed."}{" "}
        Leaders are spread evenly afterwards.
      </p>
      <Preview of={preview} />
    </Confirm>
  );
}

export function Rebalance(): VNode {
  const preview = usePreview({});
  const isEven = preview.value?.moves.length === 0 && preview.value.leaders.length === 0;
  async function act(): Promise<string> {
    await admin.rebalance({});
    return "The rebalance has begun.";
  }
  return (
    <Confirm title="Rebalance" verb="Rebalance" ready={preview.ready && !isEven} act={act}>
      <p>Spreads replicas over brokers and zones, and leaders over brokers.</p>
      <Preview of={preview} />
      {isEven && preview.ready && <p class="note good">There is nothing to rebalance.</p>}
    </Confirm>
  );
}

interface ChoiceProps {
  label: string;
  brokers: string[];
  value: string;
  choose: (broker: string) => void;
}

function Choice({ label, brokers, value, choose }: ChoiceProps): VNode {
  const { nodes } = useLive().status;
  return (
    <label>
      {label}
      <select value={value} onChange={(event) => choose(event.currentTarget.value)}>
        {brokers.map((name) => {
          const zone = nodes.find((node) => node.name === name)?.zone;
          return (
            <option key={name} value={name}>
              {zone ? `${name} (zone ${zone})` : name}
            </option>
          );
        })}
      </select>
    </label>
  );
}

export function MoveReplica({ shard, voters }: { shard: number; voters: string[] }): VNode {
  const brokers = useLive().status.nodes.filter((node) => node.role === "broker");
  const others = brokers.map((node) => node.name).filter((name) => !voters.includes(name));
  const [from, setFrom] = useState(voters[0] ?? "");
  const [to, setTo] = useState(others[0] ?? "");
  const preview = usePreview({ change: { case: "moveReplica", value: { shard, from, to } } });
  async function act(): Promise<string> {
    await admin.moveReplica({ shard, from, to });
    return `${shardName(shard)} moves from ${from} to ${to}.`;
  }
  return (
    <Confirm title={`${shardName(shard)}: move a replica`} verb="Move" ready={preview.ready} act={act}>
      {to ? (
        <>
          <div class="row">
            <Choice label="From" brokers={voters} value={from} choose={setFrom} />
            <Choice label="To" brokers={others} value={to} choose={setTo} />
          </div>
          <Preview of={preview} />
          {preview.ready && preview.value?.moves[1] && (
            <p class="note warn">
              The first move is yours. The cluster makes the others by itself to keep brokers and zones even, which can
              undo yours.
            </p>
          )}
        </>
      ) : (
        <p class="note warn">Every broker has a replica of this shard. Add a broker first.</p>
      )}
    </Confirm>
  );
}

export function TransferLeader({ shard, followers }: { shard: number; followers: string[] }): VNode {
  const { status, stale } = useLive();
  const [broker, setBroker] = useState(followers[0] ?? "");
  const now = status.shards.find((known) => known.shard === shard);
  const [leader, lag] = now ? [leaderOf(now), lagOf(now, broker)] : [];
  const obstacle =
    (stale && STALE) ||
    (!leader && "The shard has no leader that could hand over.") ||
    (!broker && "The shard has no other replica.") ||
    (leader === broker && `${broker} leads already.`) ||
    (lag === undefined && `The position of the replica on ${broker} is not known.`);
  async function act(): Promise<string> {
    return `${shardName(shard)} is led by ${(await admin.transferLeader({ shard, broker })).leader}.`;
  }
  return (
    <Confirm title={`${shardName(shard)}: change the leader`} verb="Change leader" ready={!obstacle} act={act}>
      <Choice label="New leader" brokers={followers} value={broker} choose={setBroker} />
      {obstacle ? (
        <p class="note warn">{obstacle}</p>
      ) : (
        <>
          <p>
            {leader} hands over to {broker}, whose lag is {number(lag ?? 0)}. No replica moves.
          </p>
          <Table
            label="Shards led"
            rows={status.nodes.filter(({ name }) => name === leader || name === broker)}
            id={(node) => node.name}
            columns={{
              Broker: (node) => node.name,
              "Leads now": (node) => node.leaders,
              Afterwards: (node) => node.leaders + (node.name === broker ? 1 : -1),
            }}
          />
        </>
      )}
    </Confirm>
  );
}
