// New conversations, polls, and joining by a link.

import { useSignal } from "@preact/signals";
import { ConversationKind, messageOf } from "@stentor/client";
import type { VNode } from "preact";
import { useRef } from "preact/hooks";
import type { Chat } from "../model/chat.js";
import type { Pane } from "./pane.js";
import { Dialog, Field, type Fields, Form } from "./parts.js";

const KINDS = { Direct: ConversationKind.DIRECT, Group: ConversationKind.GROUP, Channel: ConversationKind.CHANNEL };

/** Ids as people list them: "bob, @carol". An id may have spaces. */
export function usersIn(list: string): string[] {
  return [...new Set(list.split(/[,;，、،]/).map((user) => user.trim().normalize().replace(/^@/, "")))].filter(Boolean);
}

export function NewDialog({ chat, onClose }: { chat: Chat; onClose: () => void }): VNode {
  const kind = useSignal(ConversationKind.DIRECT);
  /** After a refused title, the next try names this one and makes no other. */
  const made = useRef({ asked: "", conversation: "" });
  const isDirect = kind.value === ConversationKind.DIRECT;
  const create = async (field: Fields): Promise<void> => {
    const participants = usersIn(field("users")).filter((user) => user !== chat.user);
    if (isDirect && participants.length !== 1) throw new Error("name one other user");
    const request = { kind: kind.value, participants, historyFull: !!field("history") };
    const asked = JSON.stringify(request);
    if (made.current.asked !== asked)
      made.current = { asked, conversation: (await chat.client.create(request)).conversation };
    const { conversation } = made.current;
    if (!isDirect) await chat.client.update({ conversation, details: { title: field("title") } });
    onClose();
    chat.open(conversation);
  };
  return (
    <Dialog title="New conversation" onClose={onClose}>
      <Form action={isDirect ? "Open" : "Create"} onSubmit={create}>
        <div class="chips">
          {Object.entries(KINDS).map(([name, value]) => (
            <button key={name} type="button" aria-pressed={kind.value === value} onClick={() => (kind.value = value)}>
              {name}
            </button>
          ))}
        </div>
        {kind.value === ConversationKind.CHANNEL && (
          <small class="quiet">In a channel, new participants read and do not write.</small>
        )}
        {!isDirect && <Field label="Title" name="title" required />}
        <Field
          label={isDirect ? "User" : "Participants"}
          name="users"
          required={isDirect}
          placeholder={isDirect ? "bob" : "bob, carol"}
        />
        {!isDirect && (
          <label class="check">
            <input type="checkbox" name="history" defaultChecked /> Newcomers see earlier messages
          </label>
        )}
      </Form>
    </Dialog>
  );
}

export function PollDialog({ pane, onClose }: { pane: Pane; onClose: () => void }): VNode {
  const ask = (field: Fields): void => {
    const options = field("options")
      .split("\n")
      .map((option) => option.trim())
      .filter(Boolean);
    if (options.length < 2 || options.length > 100) throw new Error("a poll has 2 to 100 options");
    pane.send(
      messageOf({ type: "poll", question: field("question"), options, choices: field("several") ? options.length : 1 }),
    );
    pane.scroller.toEnd();
    onClose();
  };
  return (
    <Dialog title="New poll" onClose={onClose}>
      <Form action="Ask" onSubmit={ask}>
        <Field label="Question" name="question" required />
        <label>
          Options, one in each line
          <textarea name="options" rows={4} dir="auto" required />
        </label>
        <label class="check">
          <input type="checkbox" name="several" /> Allow several answers
        </label>
      </Form>
    </Dialog>
  );
}

export async function join(chat: Chat, token: string): Promise<void> {
  const { conversation, waiting } = await chat.client.join({ token });
  if (waiting) chat.report("you have asked to join, and the conversation appears when somebody lets you in");
  else chat.open(conversation);
}

export function JoinDialog({ chat, token, onClose }: { chat: Chat; token: string; onClose: () => void }): VNode {
  return (
    <Dialog title="You are invited to a conversation" onClose={onClose}>
      <Form action="Join" onSubmit={() => join(chat, token).then(onClose)}>
        <p>
          Its participants will see you as <bdi>{chat.people.name(chat.user)}</bdi>.
        </p>
      </Form>
    </Dialog>
  );
}
