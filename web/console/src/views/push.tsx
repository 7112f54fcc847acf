// The app's credentials for push providers, and a test that explains why a user's devices are or are not notified.

import { type PushAttempt, type PushDecision, PushProvider, type PushProviders } from "@stentor/client/api";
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

function Buttons({ name, isSet, children }: { name: "APNs" | "FCM"; isSet: boolean; children: VNode }): VNode {
  return (
    <div class="row">
      <Action text={isSet ? "Replace" : "Set up"} of={name}>
        {children}
      </Action>
      {isSet && (
        <Action text="Remove" of={name}>
          <RemoveProvider name={name} />
        </Action>
      )}
    </div>
  );
}

function Providers({ of: { webPush, apns, fcm } }: { of: PushProviders }): VNode {
  const change = (
    <Action text="Change" of="Web Push">
      <SetVapid old={webPush} />
    </Action>
  );
  const ofApns = (
    <Buttons name="APNs" isSet={!!apns}>
      <SetApns old={apns} />
    </Buttons>
  );
  const ofFcm = (
    <Buttons name="FCM" isSet={!!fcm}>
      <SetFcm old={fcm} />
    </Buttons>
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
      <Card title="APNs" aside={ofApns}>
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
      </Card>
      <Card title="FCM" aside={ofFcm}>
        {fcm ? (
          <Facts
            of={{
              Project: fcm.projectId,
              "Service account": fcm.clientEmail,
              "Key id": fcm.keyId,
              Server: fcm.url || "Google's",
            }}
          />
        ) : (
          <p class="quiet">Not set up. Apps for Android need a service account of their Firebase project.</p>
        )}
      </Card>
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
  return <Badge tone={result === "SENT" ? "good" : result === "RETRYING" ? "warn" : "bad"} text={words(result)} />;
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
