// The conversations of the operator's app, and one of them.

import { ConversationKind, Role } from "@stentor/client";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { admin, conversations, messages } from "../api.js";
import { moment, number, words } from "../format.js";
import { useLive } from "../live.js";
import { Card, Facts, Loaded, Lookup, Problem, Title, UserLink } from "../parts/basic.js";
import { Content, Heads, Place } from "../parts/event.js";
import { Pager, Table, usePages } from "../parts/table.js";
import { usePoll } from "../poll.js";
import { href } from "../route.js";

const PAGE = 25;
/** A search looks through whole shards. */
const SEARCH_EVERY_MS = 60_000;

export function Conversations(): VNode {
  const [search, setSearch] = useState({ prefix: "", no: 0 });
  return (
    <>
      <Title text="Conversations">
        <Lookup
          label="Id, or its beginning"
          button="Find"
          take={(prefix) => setSearch({ prefix, no: search.no + 1 })}
        />
      </Title>
      <Found key={search.no} prefix={search.prefix} />
    </>
  );
}

function Found({ prefix }: { prefix: string }): VNode {
  const pages = usePages();
  const { after } = pages;
  const found = usePoll(
    (options) => admin.findConversations({ prefix, after, limit: PAGE, allowPartial: true }, options),
    [after],
    SEARCH_EVERY_MS,
  );
  return (
    <div class="card">
      {prefix && !found.value && <a href={href("conversations", prefix)}>Open this id without a search</a>}
      {found.value?.partial && <p role="status">The conversations of unavailable shards are missing.</p>}
      <Loaded from={found}>
        {(page) => (
          <Table
            label="Conversations"
            rows={page.conversations}
            id={(row) => row.conversation}
            empty={after ? "No more conversations." : "No conversation was found."}
            columns={{
              Conversation: ({ conversation }) => <a href={href("conversations", conversation)}>{conversation}</a>,
              Title: (row) => <bdi>{row.details?.title || "–"}</bdi>,
              Kind: (row) => words(ConversationKind[row.kind]),
              Participants: (row) => number(row.participants),
              "Last event": (row) => number(row.head),
              Time: (row) => moment(row.newestMs),
            }}
          />
        )}
      </Loaded>
      <Pager pages={pages} next={found.value?.next} />
    </div>
  );
}

function Placement({ conversation }: { conversation: string }): VNode {
  const place = usePoll((options) => admin.inspectConversation({ conversation }, options));
  return (
    <Card title="Placement">
      <Loaded from={place}>
        {(of) => (
          <>
            <Place of={of} />
            <Heads of={of} />
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function Conversation({ conversation }: { conversation: string }): VNode {
  const shown = usePoll((options) => conversations.show({ conversation }, options));
  const { confined } = useLive();
  const missing = ["UNKNOWN_CONVERSATION", "BAD_ID"].includes(shown.failure?.reason ?? "") && shown.failure;
  return (
    <>
      <Title text={conversation}>
        <Lookup
          label="Seq or client id"
          button="Follow"
          take={(text) => location.assign(href("conversations", conversation, text))}
        />
      </Title>
      {missing ? (
        <Problem failure={missing} />
      ) : (
        <>
          <Loaded from={shown}>
            {({ details, kind, encrypted, participants, head, version }) => (
              <Facts
                of={{
                  Title: <bdi>{details?.title || "–"}</bdi>,
                  Kind: words(ConversationKind[kind]),
                  Encryption: encrypted ? "End-to-end" : "None",
                  Participants: number(participants),
                  "Last event": number(head),
                  Version: number(version),
                }}
              />
            )}
          </Loaded>
          <div class="halves">
            {!confined && <Placement conversation={conversation} />}
            <Participants conversation={conversation} />
          </div>
          <Events conversation={conversation} />
        </>
      )}
    </>
  );
}

function Participants({ conversation }: { conversation: string }): VNode {
  const pages = usePages();
  const { after } = pages;
  const page = usePoll(
    (options) => conversations.listParticipants({ conversation, after, limit: 6 }, options),
    [after],
  );
  return (
    <Card title="Participants">
      <Loaded from={page}>
        {({ participants }) => (
          <Table
            label="Participants"
            rows={participants}
            id={({ user }) => user}
            empty="No more participants."
            columns={{
              User: ({ user }) => <UserLink user={user} />,
              Role: ({ role, muted }) => words(Role[role]) + (muted ? ", muted" : ""),
              "Delivered to": ({ delivered }) => number(delivered),
              "Read to": ({ read }) => number(read),
            }}
          />
        )}
      </Loaded>
      <Pager pages={pages} next={page.value?.next} />
    </Card>
  );
}

function Events({ conversation }: { conversation: string }): VNode {
  const pages = usePages();
  const beforeSeq = pages.after ? BigInt(pages.after) : undefined;
  const page = usePoll(
    (options) => messages.history({ conversation, beforeSeq, limit: PAGE, withDeleted: true }, options),
    [pages.after],
  );
  const oldest = page.value?.events[0];
  const first = oldest?.hidden?.from ?? oldest?.seq ?? 0n;
  return (
    <Card title="Events" aside={<span class="quiet">Open an event to see its way through the cluster.</span>}>
      <Loaded from={page}>
        {({ events }) => (
          <Table
            label="Events"
            rows={events.toReversed()}
            id={({ seq }) => String(seq)}
            empty="No events."
            columns={{
              Seq: ({ seq }) => <a href={href("conversations", conversation, seq)}>{`Event ${seq}`}</a>,
              Sender: ({ sender }) => <UserLink user={sender} />,
              Content: (event) => <Content event={event} most={160} />,
              Time: ({ timeMs }) => moment(timeMs),
            }}
          />
        )}
      </Loaded>
      <Pager pages={pages} next={first > 1 ? String(first) : ""} />
    </Card>
  );
}
