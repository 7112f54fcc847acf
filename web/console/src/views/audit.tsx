// The audit log of the app, and that of the cluster.

import type { AuditRecord } from "@stentor/client/api";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { admin } from "../api.js";
import { count, moment } from "../format.js";
import { useLive } from "../live.js";
import { Badge, Card, Input, Loaded, Title, UserLink } from "../parts/basic.js";
import { Choice, type Chosen, FilterForm, filledPage } from "../parts/filter-form.js";
import { Pager, Table, usePages } from "../parts/table.js";
import { usePoll } from "../poll.js";
import { href } from "../route.js";

const DAY_MS = 86_400_000;
const PERIODS: [number, string][] = [
  [0, "All"],
  [DAY_MS, "Last 24 hours"],
  [7 * DAY_MS, "Last 7 days"],
  [30 * DAY_MS, "Last 30 days"],
];
/** The actions whose target is a conversation. */
const IN_CONVERSATION = /^(Messages|Conversations|Files)\/|^Admin\/Hold$/;

export function Audit(): VNode {
  const [{ confined }, [chosen, setChosen]] = [useLive(), useState<Chosen>({})];
  return (
    <>
      <Title text="Audit log" />
      <FilterForm names={["cluster", "period", "action", "actor", "target", "user"]} take={setChosen}>
        {!confined && (
          <Choice
            label="Log"
            name="cluster"
            of={[
              ["", "This app"],
              ["1", "The cluster"],
            ]}
          />
        )}
        <Choice label="Period" name="period" of={PERIODS} />
        <Input label="Action" name="action" type="search" />
        <Input label="Actor" name="actor" type="search" />
        <Input label="Target" name="target" type="search" />
        <Input label="Affected user" name="user" type="search" />
      </FilterForm>
      <Records key={JSON.stringify(chosen)} chosen={chosen} />
    </>
  );
}

function Records({ chosen: { cluster, period, ...texts } }: { chosen: Chosen }): VNode {
  const pages = usePages();
  const sinceMs = BigInt(Number(period) ? Date.now() - Number(period) : 0);
  const filters = { ...texts, cluster: !!cluster, sinceMs, limit: 50 };
  const found = usePoll(
    (options) =>
      filledPage(
        pages.after,
        (after) => admin.listAuditRecords({ ...filters, after }, options),
        (page) => page.records,
      ),
    [pages.after],
    5_000,
  );
  const days = Number(found.value?.retentionMs ?? 0n) / DAY_MS;
  return (
    <Card
      title={cluster ? "Acts in the cluster" : "Acts in this app"}
      aside={days > 0 && <span class="quiet">kept for {days < 1 ? "less than a day" : count(days, "day")}</span>}
    >
      <Loaded from={found}>
        {({ records }) => (
          <Table
            label="Audit records"
            rows={records}
            id={({ id }) => String(id)}
            empty="No record matches."
            columns={{
              Time: ({ timeMs }) => moment(timeMs),
              Actor: (record) => <Actor record={record} />,
              Action: ({ action }) => action,
              Target: (record) => <Target record={record} />,
              User: ({ user }) => <UserLink user={user} />,
              Result: ({ result }) => <Badge tone={result === "OK" ? "good" : "warn"} text={result} />,
              Detail: ({ detail }) => <small class="quiet">{detail || "–"}</small>,
            }}
          />
        )}
      </Loaded>
      <Pager pages={pages} next={found.value?.next} />
    </Card>
  );
}

function Actor({ record: { actor, actorApp, asUser, admin } }: { record: AuditRecord }): VNode {
  const notes = [!admin && "moderator", actorApp && `of ${actorApp}`, asUser && `as ${asUser}`].filter(Boolean);
  return (
    <>
      {actor ? <bdi>{actor}</bdi> : <i>erased</i>} <small class="quiet">{notes.join(" ")}</small>
    </>
  );
}

function Target({ record: { action, target, seq } }: { record: AuditRecord }): VNode {
  if (action === "Admin/ResolveReport") return <a href={href("reports", target)}>report</a>;
  if (!target || !IN_CONVERSATION.test(action)) return <bdi>{target || "–"}</bdi>;
  return seq ? (
    <a href={href("conversations", target, seq)}>{`${target} #${seq}`}</a>
  ) : (
    <a href={href("conversations", target)}>{target}</a>
  );
}
