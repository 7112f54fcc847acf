// The way of one event, from what the cluster keeps: its header, the head of each replica, the cursor of each device.

import type { CallOptions } from "@connectrpc/connect";
import type { Event, Participant } from "@stentor/client";
import type { DeviceSession } from "@stentor/client/api";
import type { VNode } from "preact";
import { admin, conversations, messages } from "../api.js";
import { moment, number } from "../format.js";
import { useLive } from "../live.js";
import { Badge, Card, Facts, Loaded, Title, UserLink } from "../parts/basic.js";
import { Content, Heads, Place } from "../parts/event.js";
import { Pager, Table, usePages } from "../parts/table.js";
import type { State } from "../picture.js";
import { usePoll } from "../poll.js";
import { href } from "../route.js";

/** The newest events, among which a client id is looked for. */
const SEARCHED = 500;
/** Participants of one page: each costs a call. */
const PAGE = 10;

async function find(conversation: string, name: string, options: CallOptions): Promise<Event> {
  if (/^[1-9]\d{0,18}$/.test(name)) {
    const beforeSeq = BigInt(name) + 1n;
    const [event] = (await messages.history({ conversation, beforeSeq, limit: 1, withDeleted: true }, options)).events;
    if (event && event.seq >= BigInt(name)) return event;
  }
  const { events } = await messages.history({ conversation, limit: SEARCHED, withDeleted: true }, options);
  const event = events.findLast(({ clientId }) => clientId === name);
  if (!event) throw new Error(`No event has this seq, and none of the last ${events.length} has this client id.`);
  return event;
}

export function Message({ conversation, name }: { conversation: string; name: string }): VNode {
  const found = usePoll<Event>((options, before) => find(conversation, before ? String(before.seq) : name, options));
  return (
    <>
      <Title text={`The way of event ${name}`}>
        <a href={href("conversations", conversation)}>Back to {conversation}</a>
      </Title>
      <Loaded from={found}>
        {(event) => (
          <>
            <blockquote>
              <Content event={event} most={2_000} />
            </blockquote>
            {!event.hidden && <Way conversation={conversation} event={event} />}
          </>
        )}
      </Loaded>
    </>
  );
}

function Way({ conversation, event }: { conversation: string; event: Event }): VNode {
  const { seq } = event;
  const { confined } = useLive();
  const place = usePoll(
    async (options) => (confined ? undefined : admin.inspectConversation({ conversation }, options)),
    [String(confined)],
  );
  const replicas = place.value?.replicas;
  return (
    <ol class="way">
      <li>
        <Card title="Sent">
          <Facts
            of={{
              Sender: <UserLink user={event.sender} />,
              Device: event.device || "–",
              "Send number": event.sendNo ? number(event.sendNo) : "–",
              "Client id": event.clientId || "–",
              "Sender's clock": moment(event.sentAtMs),
            }}
          />
        </Card>
      </li>
      <li>
        <Card title="Accepted" aside={`as event ${seq}, ${moment(event.timeMs)}`}>
          {place.value && <Place of={place.value} />}
        </Card>
      </li>
      {!confined && (
        <li>
          <Card
            title="Replicated"
            aside={
              replicas &&
              `${replicas.filter(({ head = 0n }) => head >= seq).length} of ${replicas.length} replicas confirm it`
            }
          >
            <Loaded from={place}>{(of) => of && <Heads of={of} seq={seq} />}</Loaded>
          </Card>
        </li>
      )}
      <li>
        <Delivered conversation={conversation} event={event} />
      </li>
    </ol>
  );
}

function receipt({ sinceSeq, delivered, read }: Participant, seq: bigint): State {
  if (sinceSeq > seq) return { tone: "plain", text: "joined later" };
  if (read >= seq) return { tone: "good", text: "read" };
  return delivered >= seq ? { tone: "good", text: "received" } : { tone: "warn", text: "no receipt" };
}

function Delivered({ conversation, event: { seq, sender } }: { conversation: string; event: Event }): VNode {
  const pages = usePages();
  const { after } = pages;
  const page = usePoll(
    async (options) => {
      const { counts } = await messages.countReceipts({ conversation, seqs: [seq] }, options);
      const { participants, next } = await conversations.listParticipants(
        { conversation, after, limit: PAGE },
        options,
      );
      const rows = [];
      // In turn: a browser has few connections, and the cluster's status must not wait for one.
      for (const participant of participants) {
        const { devices } = await admin.inspectUser({ user: participant.user, conversation }, options);
        rows.push({ ...participant, devices });
      }
      return { total: counts[0], rows, next };
    },
    [after],
  );
  const total = page.value?.total;
  return (
    <Card title="Delivered" aside={total && `received by ${number(total.delivered)}, read by ${number(total.read)}`}>
      <Loaded from={page}>
        {({ rows }) => (
          <Table
            label="Recipients"
            rows={rows}
            id={({ user }) => user}
            empty="No more participants."
            columns={{
              User: ({ user }) => <UserLink user={user} />,
              Receipt: (row) =>
                row.user === sender ? <Badge tone="plain" text="sender" /> : <Badge {...receipt(row, seq)} />,
              Devices: ({ devices, sinceSeq }) =>
                devices.length > 0 && sinceSeq <= seq ? <Devices devices={devices} seq={seq} /> : "–",
            }}
          />
        )}
      </Loaded>
      <Pager pages={pages} next={page.value?.next} />
    </Card>
  );
}

function Devices({ devices, seq }: { devices: DeviceSession[]; seq: bigint }): VNode {
  return (
    <ul class="chips">
      {devices.map(({ device, delivered, gateway }) => (
        <li key={device?.device} class={delivered >= seq ? "good" : ""}>
          {device?.device}{" "}
          <small>
            {delivered >= seq ? "has it" : "unconfirmed"}, {gateway ? `now on ${gateway}` : "offline"}
          </small>
        </li>
      ))}
    </ul>
  );
}
