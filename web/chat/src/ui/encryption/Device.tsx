// This device's keys: its approval, the approval of others, and the recovery key.

import { useSignal } from "@preact/signals";
import type { KeyStatus } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import type { Chat } from "../../model/chat.js";
import { moment } from "../../text/time.js";
import { sentence } from "../../text/words.js";
import { t } from "../../texts/index.js";
import { Confirmed, tell } from "../controls/common.js";
import { Dialog, Field, type Fields, Form, Icon, Problem } from "../parts.js";
import { QrCode, ScanButton } from "./Qr.js";

const words = t.encryption;

export function DeviceDialog({ chat, onClose }: { chat: Chat; onClose: () => void }): VNode {
  const [{ encryption }, problem] = [chat, useSignal("")];
  useEffect(() => {
    encryption.keys.getStatus().then(
      (status) => (encryption.status.value = status),
      (error) => (problem.value = sentence(error)),
    );
  }, [encryption, problem]);
  const status = encryption.status.value;
  return (
    <Dialog title={words.title} onClose={onClose}>
      <div class="form keys">
        {status && (
          <p role="status" class={status.approved ? "good" : undefined}>
            {status.approved && <Icon name="lock" />} {status.approved ? words.isApproved : words.enterCode}
          </p>
        )}
        {!status && !problem.value && <p class="quiet">{t.core.loading}</p>}
        <Problem text={problem.value} />
        {status?.approved && <Approved chat={chat} status={status} />}
        {status?.approved === false && <Waiting chat={chat} status={status} />}
      </div>
    </Dialog>
  );
}

export function RecoveryDialog({ chat, onClose }: { chat: Chat; onClose: () => void }): VNode {
  const status = chat.encryption.status.value;
  return (
    <Dialog title={words.offerTitle} onClose={onClose}>
      <div class="form keys">{status && <Recovery chat={chat} status={status} />}</div>
    </Dialog>
  );
}

interface Props {
  chat: Chat;
  status: KeyStatus;
}

function Waiting({ chat, status }: Props): VNode {
  const { encryption } = chat;
  const recover = async (field: Fields): Promise<void> => {
    encryption.status.value = await encryption.keys.recover({ key: field("key") });
  };
  return (
    <>
      <QrCode text={status.approvalCode} />
      <Secret label={words.code} text={status.approvalCode} />
      <small class="quiet">{words.keepCode}</small>
      {status.hasRecoveryKey && (
        <details>
          <summary>{words.useRecoveryKey}</summary>
          <Form action={words.recover} onSubmit={recover}>
            <Field label={words.recoveryKey} name="key" required spellcheck={false} />
          </Form>
        </details>
      )}
      <Replacing chat={chat} title={words.lostEverything} />
    </>
  );
}

function Approved({ chat, status }: Props): VNode {
  return (
    <>
      <h3>{words.devices}</h3>
      <ul class="devices">
        {status.devices.map(({ device, approved, createdMs }) => (
          <li key={device} class="lines">
            <bdi>{device}</bdi>
            <small class={approved ? "quiet" : "caution"}>
              {approved ? words.since(moment(createdMs)) : words.awaitsApproval}
            </small>
          </li>
        ))}
      </ul>
      <Approving chat={chat} />
      <h3>{words.recoveryKey}</h3>
      <Recovery chat={chat} status={status} />
      <Replacing chat={chat} title={words.stolen} />
    </>
  );
}

function Approving({ chat: { encryption } }: { chat: Chat }): VNode {
  const [code, approved] = [useSignal(""), useSignal("")];
  const approve = async (): Promise<void> => {
    approved.value = "";
    const { device } = await encryption.keys.approve({ code: code.value });
    [code.value, approved.value] = ["", words.approved(device)];
    // The other device signs its key when it next asks the server.
    setTimeout(encryption.refresh, 3_000);
  };
  return (
    <>
      <Form action={words.approve} onSubmit={approve}>
        <label>
          {words.otherCode}
          <input
            required
            autocomplete="off"
            autocapitalize="characters"
            spellcheck={false}
            value={code.value}
            onInput={(event) => (code.value = event.currentTarget.value)}
          />
        </label>
        <small class="quiet">{words.approveEffect}</small>
        <ScanButton onScan={(text) => (code.value = text)} />
      </Form>
      <p aria-live="polite" class={approved.value ? "good" : "unseen"}>
        {approved}
      </p>
    </>
  );
}

function Recovery({ chat: { encryption }, status }: Props): VNode {
  const key = useSignal("");
  const create = async (): Promise<void> => {
    key.value = (await encryption.keys.createRecoveryKey()).key;
  };
  if (key.value)
    return (
      <>
        <p role="alert">{words.saveKey}</p>
        <Secret label={words.recoveryKey} text={key.value} />
      </>
    );
  if (!status.hasRecoveryKey)
    return (
      <Form action={words.createKey} onSubmit={create}>
        <p>{words.aboutRecovery}</p>
      </Form>
    );
  const isFull = encryption.isArchiveFull.value;
  return (
    <>
      <p class={isFull ? "caution" : undefined}>{isFull ? words.archiveFull : words.hasKey}</p>
      <Confirmed label={words.replaceRecoveryKey} effect={words.replaceRecoveryKeyEffect} onConfirm={create} />
    </>
  );
}

export function Secret({ label, text }: { label: string; text: string }): VNode {
  const isCopied = useSignal(false);
  const copy = (): unknown =>
    navigator.clipboard.writeText(text).then(
      () => (isCopied.value = true),
      () => {},
    );
  return (
    <div class="secret">
      <output aria-label={label}>{text}</output>
      {navigator.clipboard && (
        <button type="button" onClick={copy}>
          {isCopied.value ? words.copied : words.copy}
        </button>
      )}
    </div>
  );
}

export function Replacing({ chat: { encryption }, title }: { chat: Chat; title: string }): VNode {
  const replace = async (): Promise<void> => {
    encryption.status.value = await encryption.keys.replaceUserKey();
    encryption.dialog.value = undefined;
    tell(words.replaced);
  };
  return (
    <details>
      <summary>{title}</summary>
      <div class="form">
        <Confirmed label={words.replaceKeys} effect={words.replaceKeysEffect} onConfirm={replace} />
      </div>
    </details>
  );
}
