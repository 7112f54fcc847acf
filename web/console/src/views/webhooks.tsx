// The app's webhooks with their status and dead letters, and its Kafka sink.

import {
  type DeadLetter,
  DeadLetterAction,
  type DeliveryStatus,
  FeedEntryKind,
  type Webhook,
  WebhookState,
} from "@stentor/client/api";
import type { VNode } from "preact";
import { EditWebhook, PauseWebhook, RemoveWebhook, Resolve, RotateSecret, TestWebhook } from "../actions/webhooks.js";
import { admin } from "../api.js";
import { count, moment, number, words } from "../format.js";
import { Badge, Card, Facts, Loaded, Title } from "../parts/basic.js";
import { Action, outcome } from "../parts/confirm.js";
import { Pager, Table, usePages } from "../parts/table.js";
import { usePoll } from "../poll.js";
import { href } from "../route.js";

/** A status asks every shard, and wakes the parked ones. */
const STATUS_MS = 10_000;

export function Webhooks(): VNode {
  const listed = usePoll((options) => admin.listWebhooks({ withStatus: true }, options), [outcome.value], STATUS_MS);
  const kafka = usePoll((options) => admin.getKafkaSink({ withStatus: true }, options), [], STATUS_MS);
  return (
    <>
      <Title text="Webhooks">
        <Action text="New webhook">
          <EditWebhook />
        </Action>
      </Title>
      <Loaded from={listed}>
        {({ webhooks }) =>
          webhooks.length > 0 ? (
            webhooks.map((webhook) => <Endpoint key={webhook.id} of={webhook} />)
          ) : (
            <p class="quiet">No webhooks. A webhook posts the app's events to a URL.</p>
          )
        }
      </Loaded>
      <Loaded from={kafka}>
        {({ sink, status }) => (
          <Card title="Kafka sink">
            {sink ? (
              <>
                <Facts of={{ Topic: sink.topic, Brokers: sink.brokers.join(", "), ...progress(status) }} />
                <Warnings of={status} />
              </>
            ) : (
              <p class="quiet">
                None. The operator sets one with <code>stentor admin kafka set</code>.
              </p>
            )}
          </Card>
        )}
      </Loaded>
    </>
  );
}

function progress(status: DeliveryStatus | undefined): Record<string, string> {
  if (!status) return {};
  return {
    Lag: `${number(status.lagMs / 1_000n)} s`,
    Failing: count(status.failingConversations, "conversation"),
    ...(status.deferred ? { Deferred: count(status.deferred, "refused event") } : {}),
    "Last success": status.lastSuccessMs ? moment(status.lastSuccessMs) : "–",
    "Last error": status.lastErrorMs ? `${moment(status.lastErrorMs)}: ${status.lastError}` : "–",
  };
}

function Warnings({ of: status }: { of: DeliveryStatus | undefined }): VNode {
  return (
    <>
      {!!status?.expiredMs && <p class="note bad">Events expired unread from the feed ({moment(status.expiredMs)}).</p>}
      {!!status?.unreachableShards && (
        <p class="note bad">The status lacks {count(status.unreachableShards, "shard")}.</p>
      )}
    </>
  );
}

function State({ of: { state, status } }: { of: Webhook }): VNode {
  if (state === WebhookState.PAUSED) return <Badge tone="plain" text="paused" />;
  if (state === WebhookState.DISABLED) return <Badge tone="bad" text="disabled by a 410" />;
  return status?.failingConversations ? <Badge tone="warn" text="failing" /> : <Badge tone="good" text="active" />;
}

function Endpoint({ of: webhook }: { of: Webhook }): VNode {
  const { id, settings, status, oldSecretUntilMs } = webhook;
  const actions = {
    Test: <TestWebhook id={id} />,
    Edit: <EditWebhook webhook={webhook} />,
    [webhook.state === WebhookState.ACTIVE ? "Pause" : "Resume"]: <PauseWebhook webhook={webhook} />,
    "New secret": <RotateSecret id={id} />,
    Remove: <RemoveWebhook id={id} />,
  };
  return (
    <Card title={settings?.description || id} aside={<State of={webhook} />}>
      <Facts
        of={{
          URL: settings?.url,
          Id: id,
          Types: settings?.filter?.types.join(", ") || "All except presence",
          ...progress(status),
          "Dead letters": <a href={href("webhooks", id)}>{count(status?.deadLetters ?? 0, "dead letter")}</a>,
          ...(oldSecretUntilMs ? { "Old secret signs until": moment(oldSecretUntilMs) } : {}),
        }}
      />
      <Warnings of={status} />
      <div class="row">
        {Object.entries(actions).map(([text, dialog]) => (
          <Action key={text} text={text} of={id}>
            {dialog}
          </Action>
        ))}
      </div>
    </Card>
  );
}

function Choices({ webhook, letters, of }: { webhook: string; letters: DeadLetter[]; of?: string }): VNode {
  const all = of ? "" : " all on this page";
  const ids = letters.map(({ id }) => id);
  return (
    <div class="row">
      <Action text={`Replay${all}`} of={of}>
        <Resolve webhook={webhook} ids={ids} action={DeadLetterAction.REPLAY} />
      </Action>
      <Action text={`Drop${all}`} of={of}>
        <Resolve webhook={webhook} ids={ids} action={DeadLetterAction.DROP} />
      </Action>
    </div>
  );
}

export function DeadLetters({ webhook }: { webhook: string }): VNode {
  const pages = usePages();
  const { after } = pages;
  const listed = usePoll(
    (options) => admin.listDeadLetters({ webhook, after }, options),
    [after, outcome.value],
    STATUS_MS,
  );
  return (
    <>
      <Title text="Dead letters" />
      <Loaded from={listed}>
        {({ deadLetters }) => (
          <Card title={webhook} aside={deadLetters.length > 0 && <Choices webhook={webhook} letters={deadLetters} />}>
            <Table
              label="Dead letters"
              rows={deadLetters}
              id={({ id }) => id}
              empty="No dead letters."
              columns={{
                Conversation: ({ conversation }) => <a href={href("conversations", conversation)}>{conversation}</a>,
                Entries: ({ kind, fromSeq, toSeq }) => `${words(FeedEntryKind[kind])} ${fromSeq}–${toSeq}`,
                "Last attempt": ({ failedMs }) => moment(failedMs),
                Error: ({ error }) => error,
                Actions: (letter) => <Choices webhook={webhook} letters={[letter]} of={letter.id} />,
              }}
            />
          </Card>
        )}
      </Loaded>
      <Pager pages={pages} next={listed.value?.next} />
    </>
  );
}
