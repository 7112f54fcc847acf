// An event in a line, and the replicas that have it.

import { type Event, EventKind, HiddenReason, Relation } from "@stentor/client";
import type { InspectConversationResponse } from "@stentor/client/api";
import type { VNode } from "preact";
import { count, number, shardName, words } from "../format.js";
import { useLive } from "../live.js";
import { leaderOf, type State, shardState } from "../picture.js";
import { href } from "../route.js";
import { Badge, Facts } from "./basic.js";
import { Table } from "./table.js";

function describe(event: Event): string {
  const { hidden, content, relation } = event;
  if (hidden) return `events ${hidden.from} to ${hidden.to} are hidden: ${words(HiddenReason[hidden.reason])}`;
  if (event.deleted) return "deleted";
  if (event.kind === EventKind.MESSAGE && event.contentType === "message/mls") return "end-to-end encrypted";
  if (event.kind === EventKind.MESSAGE && content.case === "body")
    return `${event.contentType}, ${count(content.value.length, "byte")}`;
  if (event.kind === EventKind.MESSAGE && !relation) return "";
  const what = words(relation ? Relation[relation] : EventKind[event.kind]);
  return [what, event.subject, event.reaction, event.aboutSeq > 0 && `(event ${event.aboutSeq})`]
    .filter(Boolean)
    .join(" ");
}

export function Content({ event, most }: { event: Event; most: number }): VNode {
  const text = event.content.case === "text" ? event.content.value : "";
  return (
    <>
      <i class="quiet">{describe(event)}</i> <bdi>{text.length > most ? `${text.slice(0, most)}…` : text}</bdi>
    </>
  );
}

export function Place({ of }: { of: InspectConversationResponse }): VNode {
  const shard = useLive().status.shards.find(({ shard }) => shard === of.shard);
  return (
    <Facts
      of={{
        Slot: of.slot,
        Shard: <a href={href("shards", of.shard)}>{shardName(of.shard)}</a>,
        "Leader now": (shard && leaderOf(shard)) || "–",
        State: shard && <Badge {...shardState(shard)} />,
      }}
    />
  );
}

function replicaState(head: bigint | undefined, seq: bigint): State {
  if (head === undefined) return { tone: "bad", text: "no answer" };
  return head >= seq ? { tone: "good", text: "applied" } : { tone: "warn", text: "behind" };
}

/** Without `seq`, replicas are compared with the one that is furthest. */
export function Heads({ of, seq }: { of: InspectConversationResponse; seq?: bigint }): VNode {
  const { nodes } = useLive().status;
  const wanted = seq ?? of.replicas.reduce((most, { head = 0n }) => (head > most ? head : most), 1n);
  return (
    <Table
      label="Replicas"
      rows={of.replicas}
      id={({ broker }) => broker}
      columns={{
        Broker: ({ broker }) => broker,
        Zone: ({ broker }) => nodes.find((node) => node.name === broker)?.zone || "–",
        "Last event": ({ head }) => (head === undefined ? "–" : number(head)),
        State: ({ head }) => <Badge {...replicaState(head, wanted)} />,
      }}
    />
  );
}
