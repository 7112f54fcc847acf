// New conversations, polls, and joining by a link.

import { useSignal } from "@preact/signals";
import { ConversationKind, messageOf } from "@stentor/client";
import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import type { Chat } from "../model/chat.js";
import { sentence } from "../text/words.js";
import { t } from "../texts/index.js";
import { Browse } from "./Browse.js";
import { EncryptOption } from "./encryption/InRoom.js";
import { PeoplePicker, useChoice } from "./PeoplePicker.js";
import type { Pane } from "./pane.js";
import { Check, Dialog, Field, type Fields, Form } from "./parts.js";

const MODES = ["direct", "group", "channel", "browse"] as const;
type Mode = (typeof MODES)[number];

interface DialogProps {
  chat: Chat;
  onClose: () => void;
}

export function NewDialog({ chat, onClose }: DialogProps): VNode {
  const [mode, body] = [useSignal<Mode>("direct"), useRef<HTMLDivElement>(null)];
  const select = (name: Mode): void => {
    mode.value = name;
    requestAnimationFrame(() => body.current?.querySelector("input")?.focus());
  };
  return (
    <Dialog title={t.people.newConversation} onClose={onClose}>
      <div ref={body} class="form">
        <div class="chips">
          {MODES.map((name) => (
            <button key={name} type="button" aria-pressed={mode.value === name} onClick={() => select(name)}>
              {t.people.modes[name]}
            </button>
          ))}
        </div>
        {mode.value === "direct" && <NewDirect chat={chat} onClose={onClose} />}
        {(mode.value === "group" || mode.value === "channel") && (
          <NewGroup chat={chat} isChannel={mode.value === "channel"} onClose={onClose} />
        )}
        {mode.value === "browse" && <Browse chat={chat} onClose={onClose} />}
      </div>
    </Dialog>
  );
}

function NewDirect({ chat, onClose }: DialogProps): VNode {
  const [choice, failed] = [useChoice(chat), useSignal<{ user: string; error: unknown } | undefined>(undefined)];
  const isEncrypted = useSignal(false);
  const open = async (user: string): Promise<void> => {
    try {
      const conversation = await chat.client.direct(user, { encrypted: isEncrypted.value });
      onClose();
      chat.open(conversation);
    } catch (error) {
      failed.value = { user, error };
    }
  };
  const needsContact = Object(failed.value?.error).reason === "NOT_A_CONTACT";
  return (
    <>
      <PeoplePicker choice={choice} label={t.people.user} onPick={open} isOpen />
      <EncryptOption chat={chat} isOn={isEncrypted} />
      {failed.value && (
        <p role="alert" class="problem">
          {needsContact ? t.people.needsContact(chat.people.label(failed.value.user)) : sentence(failed.value.error)}
        </p>
      )}
      {needsContact && (
        <button type="button" onClick={() => (chat.social.card.value = failed.value?.user ?? "")}>
          {t.people.viewProfile}
        </button>
      )}
    </>
  );
}

function NewGroup({ chat, isChannel, onClose }: DialogProps & { isChannel: boolean }): VNode {
  const [{ client, people }, choice] = [chat, useChoice(chat)];
  const wantsEncryption = useSignal(false);
  const encrypted = !isChannel && (wantsEncryption.value || chat.encryption.isRequired.value);
  const create = async (field: Fields): Promise<void> => {
    const kind = isChannel ? ConversationKind.CHANNEL : ConversationKind.GROUP;
    const request = { kind, participants: await choice.resolve(), historyFull: !!field("history"), encrypted };
    const [details, permissions] = [{ title: field("title") }, field("public") ? { public: true } : undefined];
    const { conversation, leftOut } = await client.create({ ...request, details, permissions });
    onClose();
    chat.open(conversation);
    if (leftOut.length) chat.report(t.people.leftOut(leftOut.map(people.label)));
  };
  return (
    <Form action={t.people.create} onSubmit={create}>
      {isChannel && <small class="quiet">{t.people.aboutChannels}</small>}
      <Field label={t.people.title} name="title" required />
      <PeoplePicker choice={choice} label={t.people.participants} isOpen />
      {!isChannel && <EncryptOption chat={chat} isOn={wantsEncryption} />}
      {!encrypted && (
        <>
          <Check label={t.people.fullHistory} name="history" defaultChecked />
          <Check label={t.people.makePublic} name="public" />
        </>
      )}
    </Form>
  );
}

export function PollDialog({ pane, onClose }: { pane: Pane; onClose: () => void }): VNode {
  const ask = (field: Fields): void => {
    const options = field("options")
      .split("\n")
      .map((option) => option.trim())
      .filter(Boolean);
    if (options.length < 2 || options.length > 100) throw new Error(t.people.poll.optionCount);
    const rules = { choices: field("several") ? options.length : 1, anonymous: field("anonymous") ? true : undefined };
    pane.send(messageOf({ type: "poll", question: field("question"), options, ...rules }));
    pane.scroller.toEnd();
    onClose();
  };
  return (
    <Dialog title={t.people.poll.title} onClose={onClose}>
      <Form action={t.people.poll.ask} onSubmit={ask}>
        <Field label={t.people.poll.question} name="question" required />
        <label>
          {t.people.poll.options}
          <textarea name="options" rows={4} dir="auto" required />
        </label>
        <Check label={t.people.poll.several} name="several" />
        {!pane.room.isEncrypted && <Check label={t.people.poll.anonymous} name="anonymous" />}
      </Form>
    </Dialog>
  );
}

export async function join(chat: Chat, token: string): Promise<void> {
  const { conversation, waiting } = await chat.client.join({ token });
  if (waiting) chat.report(t.people.askedToJoin);
  else chat.open(conversation);
}

export function JoinDialog({ chat, token, onClose }: { chat: Chat; token: string; onClose: () => void }): VNode {
  return (
    <Dialog title={t.people.youAreInvited} onClose={onClose}>
      <Form action={t.people.join} onSubmit={() => join(chat, token).then(onClose)}>
        <p>{t.people.seenAs(chat.people.name(chat.user))}</p>
      </Form>
    </Dialog>
  );
}
