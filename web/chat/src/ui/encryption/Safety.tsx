// The safety number with a user, and the dialogs of encryption that open from anywhere.

import { useSignal } from "@preact/signals";
import type { SafetyNumber } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import type { Chat } from "../../model/chat.js";
import "../../styles/encryption.css";
import { isolated, sentence } from "../../text/words.js";
import { t } from "../../texts/index.js";
import { Dialog, Icon, Problem } from "../parts.js";
import { DeviceDialog, RecoveryDialog } from "./Device.js";
import { QrCode, ScanButton } from "./Qr.js";

const words = t.encryption;

export function EncryptionDialogs({ chat }: { chat: Chat }): VNode | null {
  const { dialog } = chat.encryption;
  const close = (): void => {
    dialog.value = undefined;
  };
  if (dialog.value === "device") return <DeviceDialog chat={chat} onClose={close} />;
  if (dialog.value === "recovery") return <RecoveryDialog chat={chat} onClose={close} />;
  return dialog.value ? <Safety key={dialog.value.user} chat={chat} {...dialog.value} onClose={close} /> : null;
}

interface SafetyProps {
  chat: Chat;
  user: string;
  /** The user asks for earlier messages under this key. */
  asksResend?: boolean;
  onClose: () => void;
}

function Safety({ chat, user, asksResend, onClose }: SafetyProps): VNode {
  const { encryption, people } = chat;
  const [known, problem] = [useSignal<SafetyNumber | undefined>(undefined), useSignal("")];
  useEffect(() => {
    encryption.keys.getSafetyNumber({ user }).then(
      (number) => (known.value = number),
      (error) => (problem.value = sentence(error)),
    );
  }, [encryption, user, known, problem]);
  const trust = async (number: string, verified: boolean, resend = false): Promise<void> => {
    problem.value = "";
    try {
      known.value = await encryption.keys.trust({ user, number, verified, resend });
      await encryption.loadWarnings();
      if (resend) onClose();
    } catch (error) {
      problem.value = Object(error).reason === "KEY_CHANGED" ? words.differs : sentence(error);
      known.value = await encryption.keys.getSafetyNumber({ user }).catch(() => known.value);
    }
  };
  const [name, shown] = [people.label(user), known.value];
  return (
    <Dialog title={words.safetyNumber} onClose={onClose}>
      <div class="form keys">
        {shown && <Comparison name={name} shown={shown} trust={trust} />}
        {shown && asksResend && (
          <>
            <small class="caution">{words.resendEffect(isolated(name))}</small>
            <button type="button" onClick={() => trust(shown.number, shown.verified, true)}>
              {words.resend}
            </button>
          </>
        )}
        {!shown && !problem.value && <p class="quiet">{t.core.loading}</p>}
        <Problem text={problem.value} />
      </div>
    </Dialog>
  );
}

interface ComparisonProps {
  name: string;
  shown: SafetyNumber;
  trust: (number: string, verified: boolean) => void;
}

function Comparison({ name, shown: { number, verified, changed }, trust }: ComparisonProps): VNode {
  return (
    <>
      <p role="status" class={verified ? "good" : changed ? "caution" : undefined}>
        {verified && <Icon name="shield" />}{" "}
        {verified ? words.isVerified(name) : changed ? words.keyChanged(name) : words.isNotVerified(name)}
      </p>
      <QrCode text={number} />
      <output class="safety-number" aria-label={words.safetyNumber}>
        {number}
      </output>
      <small class="quiet">{words.compare(name)}</small>
      {!verified && <ScanButton onScan={(scanned) => trust(scanned, true)} />}
      <button type="button" class={verified ? undefined : "primary"} onClick={() => trust(number, !verified)}>
        {verified ? words.unverify : words.verify}
      </button>
      {changed && (
        <button type="button" onClick={() => trust(number, false)}>
          {words.accept}
        </button>
      )}
    </>
  );
}
