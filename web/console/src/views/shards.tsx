// Every shard with its leader and the lag of each replica.

import type { ShardStatus } from "@stentor/client/api";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { MoveReplica, TransferLeader } from "../actions/placement.js";
import { AutoSplitCard, SplitShard } from "../actions/split.js";
import { number, shardName, size, slots } from "../format.js";
import { useLive } from "../live.js";
import { Badge, Title } from "../parts/basic.js";
import { Action } from "../parts/confirm.js";
import { Pager, Table, usePages } from "../parts/table.js";
import { lagOf, leaderOf, shardState } from "../picture.js";

const PAGE = 50;

export function Shards({ only }: { only: string }): VNode {
  const [filter, setFilter] = useState(only);
  const { shards, nodes } = useLive().status;
  const text = filter.trim();
  function matches(shard: ShardStatus): boolean {
    if (/^\d+$/.test(text)) return shard.shard === Number(text);
    if (nodes.some((node) => node.name === text)) return shard.voters.includes(text);
    return [shardState(shard).text, ...shard.voters].some((word) => word.includes(text));
  }
  return (
    <>
      <Title text="Shards">
        <input
          type="search"
          aria-label="Filter"
          placeholder="Number, broker or state"
          value={filter}
          onInput={(event) => setFilter(event.currentTarget.value)}
        />
      </Title>
      <List key={text} shards={shards.filter(matches)} />
      <AutoSplitCard />
    </>
  );
}

function List({ shards }: { shards: ShardStatus[] }): VNode {
  const { rates } = useLive();
  const pages = usePages();
  const end = Number(pages.after) + PAGE;
  return (
    <div class="card">
      <Table
        label="Shards"
        rows={shards.slice(end - PAGE, end)}
        id={({ shard }) => shard}
        empty="No shard matches."
        columns={{
          Shard: ({ shard }) => <b>{shard || "Meta"}</b>,
          State: (shard) => <Badge {...shardState(shard)} />,
          Leader: (shard) => leaderOf(shard) || "–",
          Replicas: (shard) => <Replicas shard={shard} />,
          Slots: (shard) => (
            <span>
              {shard.shard > 0 ? slots(shard) : "–"}{" "}
              {shard.parent > 0 && <small class="quiet">from {shard.parent}</small>}
            </span>
          ),
          Size: ({ bytes }) => size(bytes),
          Term: ({ term }) => number(term),
          Log: ({ lastLogIndex }) => number(lastLogIndex),
          "Entries/s": ({ shard }) => (rates.has(shard) ? number(rates.get(shard) ?? 0) : "–"),
          Actions: ({ shard, voters, leader }) => (
            <div class="row">
              <Action text="Change leader" of={`of ${shardName(shard)}`}>
                <TransferLeader shard={shard} followers={voters.filter((voter) => voter !== leader)} />
              </Action>
              <Action text="Move" of={`a replica of ${shardName(shard)}`}>
                <MoveReplica shard={shard} voters={voters} />
              </Action>
              {shard > 0 && (
                <Action text="Split" of={shardName(shard)}>
                  <SplitShard shard={shard} />
                </Action>
              )}
            </div>
          ),
        }}
      />
      <Pager pages={pages} next={end < shards.length ? String(end) : ""} />
    </div>
  );
}

function Replicas({ shard }: { shard: ShardStatus }): VNode {
  return (
    <ul class="chips">
      {[...new Set([...shard.voters, ...shard.learners])].map((broker) => {
        const lag = lagOf(shard, broker);
        return (
          <li key={broker} class={lag === undefined ? "bad" : broker === leaderOf(shard) ? "leader" : ""}>
            {broker}{" "}
            <small>
              {!shard.voters.includes(broker) && "learner, "}
              {lag === undefined ? "no answer" : `lag ${number(lag)}`}
            </small>
          </li>
        );
      })}
    </ul>
  );
}
