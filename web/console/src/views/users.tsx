// Who is connected, and one user with devices, sessions and conversations.

import { PresenceState } from "@stentor/client";
import type { DeviceSession } from "@stentor/client/api";
import type { VNode } from "preact";
import { RemoveDevice, Revoke } from "../actions/access.js";
import { admin, presence, users } from "../api.js";
import { moment, number, shardName, words } from "../format.js";
import { useLive } from "../live.js";
import { Badge, Card, Facts, Loaded, Lookup, Title, UserLink } from "../parts/basic.js";
import { Action } from "../parts/confirm.js";
import { Pager, Table, usePages } from "../parts/table.js";
import { usePoll } from "../poll.js";
import { href } from "../route.js";

export function Users(): VNode {
  const connected = usePoll((options) => admin.listConnected({}, options));
  return (
    <>
      <Title text="Users">
        <Lookup label="User id" button="Open" take={(user) => location.assign(href("users", user))} />
      </Title>
      <Card title="Connected now">
        <Loaded from={connected}>
          {({ users, more }) => (
            <>
              <ul class="chips large">
                {users.map((user) => (
                  <li key={user}>
                    <UserLink user={user} />
                  </li>
                ))}
              </ul>
              <p class="quiet">
                {more ? "This list is not complete." : users.length === 0 && "Nobody is connected."} Open any user by
                id, or from a conversation.
              </p>
            </>
          )}
        </Loaded>
      </Card>
    </>
  );
}

export function User({ user }: { user: string }): VNode {
  const { confined } = useLive();
  const pages = usePages();
  const { after } = pages;
  const found = usePoll(
    async (options) => ({
      ...(await admin.inspectUser({ user, after }, options)),
      name: (await users.getProfiles({ users: [user] }, options)).profiles[0]?.profile?.name,
      seen: (await presence.get({ users: [user] }, options)).users[0],
    }),
    [after],
    1_000,
  );
  return (
    <>
      <Title text={user}>
        <Action text="Revoke all tokens">
          <Revoke user={user} />
        </Action>
      </Title>
      <Loaded from={found}>
        {({ name, seen, shard, devices, conversations }) => (
          <>
            <Facts
              of={{
                Name: <bdi>{name || "–"}</bdi>,
                Presence: words(seen && PresenceState[seen.state]),
                "Last seen": moment(seen?.lastSeenMs ?? 0n),
                ...(confined ? {} : { Shard: <a href={href("shards", shard)}>{shardName(shard)}</a> }),
              }}
            />
            <Card title="Devices and sessions">
              <Devices user={user} sessions={devices} />
            </Card>
            <Card title="Conversations">
              {conversations.length === 0 && <p class="quiet">No conversations.</p>}
              <ul class="chips large">
                {conversations.map((id) => (
                  <li key={id}>
                    <a href={href("conversations", id)}>{id}</a>
                  </li>
                ))}
              </ul>
            </Card>
          </>
        )}
      </Loaded>
      <Pager pages={pages} next={found.value?.next} />
    </>
  );
}

function Devices({ user, sessions }: { user: string; sessions: DeviceSession[] }): VNode {
  const rows = sessions.flatMap(({ device, gateway, connectedMs }) =>
    device ? [{ ...device, gateway, connectedMs }] : [],
  );
  return (
    <Table
      label="Devices"
      rows={rows}
      id={({ device }) => device}
      empty="No devices."
      columns={{
        Device: ({ device }) => <b>{device}</b>,
        Session: ({ sessionNo }) => number(sessionNo),
        Connection: ({ gateway }) => <Badge tone={gateway ? "good" : "plain"} text={gateway || "offline"} />,
        Since: ({ connectedMs }) => moment(connectedMs),
        Registered: ({ registeredMs }) => moment(registeredMs),
        Actions: ({ device }) => (
          <div class="row">
            <Action text="Revoke" of={device}>
              <Revoke user={user} device={device} />
            </Action>
            <Action text="Remove" of={device}>
              <RemoveDevice user={user} device={device} />
            </Action>
          </div>
        ),
      }}
    />
  );
}
