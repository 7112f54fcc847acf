// Moves that the cluster plans.

import type { Move } from "@stentor/client/api";
import type { VNode } from "preact";
import { shardName } from "../format.js";
import { Pager, Table, usePages } from "./table.js";

const PAGE = 20;

export function Moves({ label, moves }: { label: string; moves: Move[] }): VNode {
  const pages = usePages();
  const end = Number(pages.after) + PAGE;
  return (
    <>
      <Table
        label={label}
        rows={moves.slice(end - PAGE, end)}
        id={(_, place) => place}
        columns={{
          Shard: (move) => shardName(move.shard),
          From: (move) => move.from || "–",
          To: (move) => move.to || "–",
          Why: (move) => move.reason,
        }}
      />
      <Pager pages={pages} next={end < moves.length ? String(end) : ""} />
    </>
  );
}
