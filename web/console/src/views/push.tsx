// The app's credentials for push providers, and a test that explains why a user's devices are or are not notified.

import {
  type ApnsProvider,
  type FcmProvider,
  type PushAttempt,
  type PushDecision,
  PushProvider,
  type PushProviders,
} from "@stentor/client/api";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { RemoveProvider, SetApns, SetFcm, SetVapid } from "../actions/push.js";
import { admin, push } from "../api.js";
import { type Failure, failureOf } from "../failure.js";
import { clock, words } from "../format.js";
import { Badge, Card, Facts, Input, Loaded, Problem, submitted, Title } from "../parts/basic.js";
import { Action } from "../parts/confirm.js";
import { Table } from "../parts/table.js";
import { usePoll } from "../poll.js";

const PROVIDERS: Record<PushProvider, string> = {
  [PushProvider.UNSPECIFIED]: "–",
  [PushProvider.WEB]: "Web Push",
  [PushProvider.APNS]: "APNs",
  [PushProvider.FCM]: "FCM",
  [PushProvider.CUSTOM]: "Webhook",
};

export function PushView(): VNode {
  const providers = usePoll((options) => admin.getPushProviders({}, options), [], 1_000);
  return (
    <>
      <Title text="Push notifications" />
      <Loaded from={providers}>{(of) => <Providers of={of} />}</Loaded>
      <Check />
    </>
  );
}

interface CredentialsProps {
  name: "APNs" | "FCM";
  /** The bundle id or project; none if the default is not set up. */
  id?: string;
  isAdditional?: boolean;
  form: VNode;
  children: VNode;
}

function Credentials({ name, id, isAdditional, form, children }: CredentialsProps): VNode {
  const title = isAdditional ? `${name}: ${id}` : name;
  const buttons = (
    <div class="row">
      <Action text={id ? "Replace" : "Set up"} of={title}>
        {form}
      </Action>
      {id && !isAdditional && (
        <Action text="Add another" of={name === "APNs" ? "APNs key" : "FCM project"}>
          {name === "APNs" ? <SetApns add /> : <SetFcm add />}
        </Action>
      )}
      {id && (
        <Action text="Remove" of={title}>
          <RemoveProvider name={name} id={id} />
        </Action>
      )}
    </div>
  );
  return (
    <Card title={title} aside={buttons}>
      {children}
    </Card>
  );
}

function Apns({ apns, isAdditional }: { apns?: ApnsProvider; isAdditional?: boolean }): VNode {
  const form = <SetApns old={apns} add={isAdditional} />;
  return (
    <Credentials name="APNs" id={apns?.topic} isAdditional={isAdditional} form={form}>
      {apns ? (
        <Facts
          of={{
            "Bundle id": apns.topic,
            "Team id": apns.teamId,
            "Key id": apns.keyId,
            Server: apns.url || (apns.sandbox ? "Apple's sandbox" : "Apple's production or sandbox, by token"),
          }}
        />
      ) : (
        <p class="quiet">Not set up. Apps for iOS and macOS need a key from Apple's developer account.</p>
      )}
    </Credentials>
  );
}

function Fcm({ fcm, isAdditional }: { fcm?: FcmProvider; isAdditional?: boolean }): VNode {
  const form = <SetFcm old={fcm} add={isAdditional} />;
  return (
    <Credentials name="FCM" id={fcm?.projectId} isAdditional={isAdditional} form={form}>
      {fcm ? (
        <Facts
          of={{
            Project: fcm.projectId,
            "Service account": fcm.clientEmail,
            "Key id": fcm.keyId,
            "Data-only messages": fcm.dataOnly ? "For all tokens" : "For tokens that ask for them",
            Server: fcm.url || "Google's",
          }}
        />
      ) : (
        <p class="quiet">Not set up. Apps for Android need a service account of their Firebase project.</p>
      )}
    </Credentials>
  );
}

function Providers({ of: { webPush, apns, fcm, additionalApns, additionalFcm } }: { of: PushProviders }): VNode {
  const change = (
    <Action text="Change" of="Web Push">
      <SetVapid old={webPush} />
    </Action>
  );
  return (
    <>
      <Card title="Web Push" aside={change}>
        {webPush ? (
          <Facts of={{ Contact: webPush.subject, "Public VAPID key": <code>{webPush.publicKey}</code> }} />
        ) : (
          <p class="quiet">Browsers need no setup. The VAPID key is created when the first one subscribes.</p>
        )}
      </Card>
      <Apns apns={apns} />
      {additionalApns.map((one) => (
        <Apns key={one.topic} apns={one} isAdditional />
      ))}
      <Fcm fcm={fcm} />
      {additionalFcm.map((one) => (
        <Fcm key={one.projectId} fcm={one} isAdditional />
      ))}
    </>
  );
}

interface Checked {
  decisions?: PushDecision[];
  attempts?: PushAttempt[];
  failure?: Failure;
  isBusy?: boolean;
}

function Check(): VNode {
  const [{ decisions, attempts, failure, isBusy }, setChecked] = useState<Checked>({});
  async function run(field: (name: string) => string, isTest: boolean): Promise<Checked> {
    const [user, conversation, seq] = [field("user"), field("conversation"), BigInt(field("seq") || 0)];
    if (isTest) return { attempts: (await push.test({ user }, { timeoutMs: 30_000 })).attempts };
    if (!conversation) return { failure: { message: "An explanation needs a conversation." } };
    return { decisions: (await push.explain({ user, conversation, seq })).devices };
  }
  const submit = (event: SubmitEvent): void =>
    submitted((field) => {
      if (isBusy) return;
      setChecked({ isBusy: true });
      const isTest = event.submitter?.getAttribute("name") === "test";
      run(field, isTest).then(setChecked, (error) => setChecked({ failure: failureOf(error) }));
    })(event);
  return (
    <Card title="Check a user's devices">
      <form class="stack" onSubmit={submit}>
        <div class="row">
          <Input label="User" name="user" required />
          <Input label="Conversation" name="conversation" />
          <label>
            Message
            <input name="seq" inputMode="numeric" pattern="[0-9]{1,19}" placeholder="seq; empty: the next one" />
          </label>
        </div>
        <div class="row">
          <button type="submit" aria-disabled={isBusy}>
            Explain
          </button>
          <button type="submit" name="test" aria-disabled={isBusy}>
            Send a test notification
          </button>
        </div>
      </form>
      {failure && <Problem failure={failure} />}
      <div aria-live="polite">
        {decisions && <Decisions of={decisions} />}
        {attempts && <Attempts of={attempts} />}
      </div>
    </Card>
  );
}

function Result({ of: { result } }: { of: PushAttempt }): VNode {
  const isSent = ["SENT", "UPDATED", "CLEARED"].includes(result);
  const isWaiting = ["RETRYING", "QUEUED"].includes(result);
  return <Badge tone={isSent ? "good" : isWaiting ? "warn" : "bad"} text={words(result)} />;
}

function Decisions({ of }: { of: PushDecision[] }): VNode {
  return (
    <Table
      label="Decisions"
      rows={of}
      id={({ device }) => device}
      empty="The user has no device with a push token."
      columns={{
        Device: ({ device }) => device || "–",
        Provider: ({ provider }) => PROVIDERS[provider],
        Decision: ({ notifies, reason }) => <Badge tone={notifies ? "good" : "plain"} text={words(reason)} />,
        Why: ({ message }) => message,
        "Last attempt": ({ attempts: [last] }) =>
          last ? (
            <span>
              <Result of={last} /> {clock(Number(last.timeMs))} {last.message}
            </span>
          ) : (
            "–"
          ),
      }}
    />
  );
}

function Attempts({ of }: { of: PushAttempt[] }): VNode {
  return (
    <Table
      label="Test results"
      rows={of}
      id={({ device }) => device}
      empty="The user has no device with a push token."
      columns={{
        Device: ({ device }) => device || "–",
        Result: (attempt) => <Result of={attempt} />,
        Response: ({ message }) => message || "–",
      }}
    />
  );
}
