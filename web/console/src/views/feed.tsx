// The consumers of the app's change feed, with their lag.

import { type ConsumerStatus, FeedStart } from "@stentor/client/api";
import type { VNode } from "preact";
import { feed } from "../api.js";
import { count, moment, number } from "../format.js";
import { Badge, Card, Input, Loaded, Title } from "../parts/basic.js";
import { Action, Confirm, outcome } from "../parts/confirm.js";
import { Table } from "../parts/table.js";
import { usePoll } from "../poll.js";

/** Each look wakes all shards. */
const EVERY_MS = 5_000;
/** Positions are saved every few seconds, so a shorter lag is normal. */
const BEHIND_MS = 60_000;

const LAG = {
  State: (consumer: ConsumerStatus) => <State consumer={consumer} />,
  Lag: ({ lagEntries }: ConsumerStatus) => number(lagEntries),
  "Oldest entry": ({ lagEntries, lagMs }: ConsumerStatus) => (lagEntries > 0 ? age(Number(lagMs)) : "–"),
};

export function FeedView(): VNode {
  // A change shows at once.
  const listed = usePoll((options) => feed.listGroups({}, options), [outcome.value], EVERY_MS);
  return (
    <>
      <Title text="Feed" />
      <Loaded from={listed}>
        {({ groups, builtIn, unavailableShards }) => (
          <>
            {unavailableShards > 0 && (
              <p class="note warn">The lag leaves out {count(unavailableShards, "unavailable shard")}.</p>
            )}
            <Groups groups={groups} />
            <Card title="Built-in consumers">
              <Table
                label="Built-in consumers"
                rows={builtIn}
                id={({ name }) => name}
                empty="No webhook, Kafka sink, push or search reads this app's feed."
                columns={{ Consumer: ({ name }) => <b>{name}</b>, ...LAG }}
              />
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}

function age(ms: number): string {
  const units = [
    [86_400_000, "day"],
    [3_600_000, "hour"],
    [60_000, "minute"],
  ] as const;
  const [size, unit] = units.find(([size]) => ms >= 2 * size) ?? [1_000, "second"];
  return count(Math.floor(ms / size), unit);
}

function State({ consumer: { expiredShards, lagMs } }: { consumer: ConsumerStatus }): VNode {
  if (expiredShards > 0) return <Badge tone="bad" text="missed entries" />;
  return lagMs >= BEHIND_MS ? <Badge tone="warn" text="behind" /> : <Badge tone="good" text="current" />;
}

function Groups({ groups }: { groups: ConsumerStatus[] }): VNode {
  const create = (
    <Action text="New group">
      <CreateGroup />
    </Action>
  );
  return (
    <Card title="Consumer groups" aside={create}>
      <Table
        label="Consumer groups"
        rows={groups}
        id={({ name }) => name}
        empty="No service follows this app's events."
        columns={{
          Group: ({ name }) => <b>{name}</b>,
          ...LAG,
          Created: ({ createdMs }) => moment(createdMs),
          Actions: ({ name }) => (
            <div class="row">
              <Action text="Reset" of={name}>
                <ResetGroup group={name} />
              </Action>
              <Action text="Replace token" of={name}>
                <ReplaceToken group={name} />
              </Action>
              <Action text="Delete" of={name}>
                <DeleteGroup group={name} />
              </Action>
            </div>
          ),
        }}
      />
    </Card>
  );
}

function CreateGroup(): VNode {
  async function act(field: (name: string) => string): Promise<string> {
    const { token } = await feed.createGroup({ group: field("name") });
    return `The group ${field("name")} is created. Its token is shown only once: ${token}`;
  }
  return (
    <Confirm title="New consumer group" verb="Create" act={act}>
      <Input label="Name" name="name" required maxLength={48} />
      <p class="quiet">The group gets all events from now on. Its token can read every message of the app.</p>
    </Confirm>
  );
}

function ResetGroup({ group }: { group: string }): VNode {
  async function act(field: (name: string) => string): Promise<string> {
    await feed.resetGroup({ group, to: Number(field("to")) });
    return `The group ${group} is reset.`;
  }
  return (
    <Confirm title={`Reset ${group}`} verb="Reset" act={act}>
      <label>
        Continue at
        <select name="to">
          <option value={FeedStart.OLDEST}>The oldest entry: read everything again</option>
          <option value={FeedStart.NEWEST}>The newest entry: skip the backlog</option>
        </select>
      </label>
    </Confirm>
  );
}

function ReplaceToken({ group }: { group: string }): VNode {
  async function act(): Promise<string> {
    return `The new token of ${group} is shown only once: ${(await feed.replaceToken({ group })).token}`;
  }
  return (
    <Confirm title={`Replace the token of ${group}`} verb="Replace" act={act}>
      <p>Consumers with the old token stop. The group keeps its position.</p>
    </Confirm>
  );
}

function DeleteGroup({ group }: { group: string }): VNode {
  async function act(): Promise<string> {
    await feed.deleteGroup({ group });
    return `The group ${group} is deleted.`;
  }
  return (
    <Confirm title={`Delete ${group}`} verb="Delete" act={act}>
      <p>Its token and its position are removed, and its consumers stop.</p>
    </Confirm>
  );
}
