// Shows and changes whether the app's conversations can be end-to-end encrypted.

import { EncryptionMode } from "@stentor/client";
import type { VNode } from "preact";
import { admin } from "../api.js";
import { useLive } from "../live.js";
import { Card, Facts, Loaded } from "../parts/basic.js";
import { Action, Confirm } from "../parts/confirm.js";
import { usePoll } from "../poll.js";

const MODES = new Map([
  [EncryptionMode.FORBID, "Forbidden"],
  [EncryptionMode.ALLOW, "Allowed"],
  [EncryptionMode.REQUIRE, "Required for new direct conversations and groups"],
]);

export function Encryption(): VNode {
  const { me } = useLive();
  const config = usePoll((options) => admin.getAppConfig({}, options), [], 1_000);
  const mode = config.value?.encryption?.mode || EncryptionMode.FORBID;
  const change = (
    <Action text="Change the policy">
      <ChangePolicy mode={mode} />
    </Action>
  );
  return (
    <Card title="End-to-end encryption" aside={config.value && change}>
      <Loaded from={config}>{() => <Facts of={{ App: me.app, Policy: MODES.get(mode) ?? "Unknown" }} />}</Loaded>
    </Card>
  );
}

function ChangePolicy({ mode }: { mode: EncryptionMode }): VNode {
  async function act(field: (name: string) => string): Promise<string> {
    await admin.setAppConfig({ config: { encryption: { mode: Number(field("mode")) } } });
    return "The encryption policy is saved.";
  }
  return (
    <Confirm title="End-to-end encryption" verb="Save" act={act}>
      <label>
        Policy
        <select name="mode">
          {[...MODES].map(([value, text]) => (
            <option key={value} value={value} selected={value === mode}>
              {text}
            </option>
          ))}
        </select>
      </label>
      <p>
        Moderators, word filters, search, webhooks and exports cannot read encrypted messages. An encrypted conversation
        stays encrypted under every policy.
      </p>
    </Confirm>
  );
}
