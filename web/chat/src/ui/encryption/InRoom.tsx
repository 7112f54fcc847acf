// Encryption in a conversation: the switch, who can read it, warnings, and messages that cannot be decrypted.

import { useSignal } from "@preact/signals";
import {
  type Cause,
  ConversationKind,
  type ListMembersResponse,
  type Member,
  type Warning,
  WarningKind,
} from "@stentor/client";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import type { Chat } from "../../model/chat.js";
import { coalesce } from "../../model/coalesce.js";
import type { Room } from "../../model/room.js";
import { isolated, sentence } from "../../text/words.js";
import { t } from "../../texts/index.js";
import { Confirmed } from "../controls/common.js";
import { Identity } from "../Person.js";
import { Icon, IconButton } from "../parts.js";

const ROWS = 30;
/** More would cover the messages. The others follow as these are dismissed. */
const SHOWN_WARNINGS = 2;

const words = t.encryption;

export function Lock({ room }: { room: Room }): VNode | null {
  return room.isEncrypted ? <Icon name="lock" label={words.encrypted} /> : null;
}

export function Undecryptable({ cause }: { cause: Cause }): VNode {
  return (
    <p class={`text aside ${cause === "FORGED" || cause === "NOT_ENCRYPTED" ? "caution" : "quiet"}`}>
      <Icon name="lock" /> {words.causes[cause]}
    </p>
  );
}

/** The choice for a new conversation. */
export function EncryptOption({ chat, isOn }: { chat: Chat; isOn: { value: boolean } }): VNode | null {
  const { isOffered, isRequired } = chat.encryption;
  if (!isOffered.value) return null;
  return (
    <label class="check">
      <input
        type="checkbox"
        checked={isOn.value || isRequired.value}
        disabled={isRequired.value}
        onChange={(event) => (isOn.value = event.currentTarget.checked)}
      />
      {words.option}
    </label>
  );
}

/** In the list, for as long as this device awaits approval. */
export function ApprovalOffer({ chat }: { chat: Chat }): VNode | null {
  const { encryption } = chat;
  if (!encryption.awaitsApproval.value) return null;
  // Nobody should be asked for what they do not use.
  if (!encryption.isRequired.value && !chat.rooms.value.some((room) => room.isEncrypted)) return null;
  return (
    <button type="button" class="plain approval-offer" onClick={() => (encryption.dialog.value = "device")}>
      <Icon name="lock" /> {words.approvalOffer}
    </button>
  );
}

/** Stands above the list, since the sender may never open the conversation again. */
export function ResendOffer({ chat }: { chat: Chat }): VNode | null {
  const { encryption, people } = chat;
  const user = encryption.warnings.value.find(({ kind }) => kind === WarningKind.RESEND_ASKED)?.user;
  if (!user) return null;
  const open = (): unknown => (encryption.dialog.value = { user, asksResend: true });
  return (
    <button type="button" class="plain approval-offer" aria-haspopup="dialog" onClick={open}>
      <Icon name="lock" /> {words.asksResend(isolated(people.label(user)))}
    </button>
  );
}

export function Warnings({ room }: { room: Room }): VNode | null {
  const { encryption } = room.chat;
  if (!room.isEncrypted) return null;
  const awaitsApproval = encryption.awaitsApproval.value;
  return (
    <div class="warnings" role="status" aria-label={words.warnings}>
      {awaitsApproval && (
        <div class="key-warning">
          <span>{words.notApproved}</span>
          <button type="button" aria-haspopup="dialog" onClick={() => (encryption.dialog.value = "device")}>
            {words.approveThis}
          </button>
        </div>
      )}
      {encryption
        .warningsOf(room)
        .slice(0, SHOWN_WARNINGS)
        .map((warning) => (
          <WarningLine key={`${warning.kind} ${warning.user} ${warning.device}`} chat={room.chat} warning={warning} />
        ))}
    </div>
  );
}

function WarningLine({ chat, warning }: { chat: Chat; warning: Warning }): VNode {
  const [{ encryption }, { kind, user }] = [chat, warning];
  return (
    <div class="key-warning">
      <span>{warningText(chat, kind, user)}</span>
      {kind === WarningKind.KEY_CHANGED && user !== chat.user ? (
        <button type="button" aria-haspopup="dialog" onClick={() => (encryption.dialog.value = { user })}>
          {words.review}
        </button>
      ) : (
        <IconButton
          icon="close"
          label={t.list.dismiss}
          onClick={() => encryption.dismiss(warning).catch(chat.report)}
        />
      )}
    </div>
  );
}

function warningText(chat: Chat, kind: WarningKind, user: string): string {
  const name = isolated(chat.people.label(user));
  if (kind === WarningKind.KEY_CHANGED) return user === chat.user ? words.ownKeyChanged : words.keyChanged(name);
  if (kind === WarningKind.UNAPPROVED_DEVICE && user) return words.unapprovedDevice(name);
  return kind === WarningKind.MEMBER_RETURNED && user ? words.memberReturned(name) : words.unknownMember;
}

export function EncryptionSettings({ room }: { room: Room }): VNode | null {
  const [{ chat, client, id: conversation }, shown, isOpen] = [room, room.shown.value, useSignal(false)];
  if (room.isEncrypted)
    return (
      <details onToggle={({ currentTarget }) => (isOpen.value = currentTarget.open)}>
        <summary>
          <Icon name="lock" /> {words.encrypted}
        </summary>
        <div class="form">
          <small class="quiet">{words.about}</small>
          {isOpen.value && <Members room={room} />}
        </div>
      </details>
    );
  const canBe = room.partner || (shown?.kind === ConversationKind.GROUP && room.may("changeDetails"));
  if (!shown || !canBe || !chat.encryption.isOffered.value || chat.people.isBot(room.partner ?? "")) return null;
  const enable = (): Promise<void> =>
    client
      .enableEncryption({ conversation })
      .then(room.refresh, (error) =>
        Promise.reject(error.reason === "ENCRYPTION_FORBIDDEN" && !room.partner ? new Error(words.cannotBe) : error),
      );
  return (
    <details>
      <summary>{words.title}</summary>
      <div class="form">
        <small class="quiet">{words.isPlain}</small>
        {shown.permissions?.public ? (
          <small class="quiet">{words.cannotBe}</small>
        ) : (
          <Confirmed label={words.option} effect={words.enableEffect} onConfirm={enable} />
        )}
      </div>
    </details>
  );
}

/** From the group's tree, which the server cannot change unseen, and not from its list of participants. */
function Members({ room }: { room: Room }): VNode {
  const { encryption, people } = room.chat;
  const [listed, problem] = [useSignal<ListMembersResponse | undefined>(undefined), useSignal("")];
  const rows = useSignal(ROWS);
  useEffect(() => {
    const load = coalesce(
      async () => {
        listed.value = await encryption.keys.listMembers({ conversation: room.id });
        problem.value = "";
      },
      (error) => (problem.value = sentence(error)),
    );
    const stops = [encryption.version.subscribe(load), room.participants.subscribe(load)];
    return () => {
      for (const stop of stops) stop();
    };
  }, [encryption, room, listed, problem]);
  if (problem.value) return <p class="problem">{problem}</p>;
  if (!listed.value) return <p class="quiet">{t.core.loading}</p>;
  const { members, leftOut } = listed.value;
  if (!members.length) return <p class="quiet">{words.noGroup}</p>;
  const byUser = new Map<string, Member[]>();
  // Those with a warning come first, so that a long list cannot hide them.
  for (const member of members.toSorted((a, b) => b.warning - a.warning))
    byUser.set(member.user, [...(byUser.get(member.user) ?? []), member]);
  return (
    <>
      <h3>{words.readers}</h3>
      <ul aria-label={words.readers}>
        {[...byUser].slice(0, rows.value).map(([user, devices]) => (
          <Reader key={user} chat={room.chat} user={user} devices={devices} />
        ))}
      </ul>
      {byUser.size > rows.value && (
        <button type="button" onClick={() => (rows.value += ROWS)}>
          {t.controls.showMore}
        </button>
      )}
      {leftOut.length > 0 && (
        <p class="quiet">{words.leftOut(leftOut.slice(0, ROWS).map(people.label).map(isolated), leftOut.length)}</p>
      )}
    </>
  );
}

function Reader({ chat, user, devices }: { chat: Chat; user: string; devices: Member[] }): VNode {
  const warning = devices.find(({ warning }) => warning)?.warning;
  if (!user) return <li class="caution">{words.unknownMember}</li>;
  const isVerified = user !== chat.user && !warning && devices.every(({ verified }) => verified);
  const open = (): void => {
    chat.encryption.dialog.value = user === chat.user ? "device" : { user };
  };
  return (
    <li>
      <div class="person">
        <button type="button" class="plain" aria-haspopup="dialog" onClick={open}>
          <Identity chat={chat} user={user}>
            {words.deviceCount(devices.length)}
          </Identity>
        </button>
        {isVerified && (
          <small class="good verified">
            <Icon name="shield" /> {words.verified}
          </small>
        )}
      </div>
      {warning && <small class="caution">{warningText(chat, warning, user)}</small>}
    </li>
  );
}
