// A person: in a list, as the sender of a message, and on a card.

import { useSignal } from "@preact/signals";
import { ContactState, type UserPresence } from "@stentor/client";
import type { ComponentChildren, VNode } from "preact";
import { useEffect } from "preact/hooks";
import type { Chat } from "../model/chat.js";
import { shortId } from "../model/namesakes.js";
import "../styles/people.css";
import { presenceLine, stateName } from "../text/words.js";
import { t } from "../texts/index.js";
import { BotBadge, readingLine } from "./bots/Badge.js";
import { type Attempt, Avatar, Dialog, Problem, useAttempt } from "./parts.js";

interface PersonProps {
  chat: Chat;
  user: string;
}

interface IdentityProps extends PersonProps {
  /** As in `Avatar`. */
  state?: string;
  children?: ComponentChildren;
}

/** Avatar, name and id. A second line replaces the id, which then appears only to tell equal names apart. */
export function Identity({ chat, user, state, children }: IdentityProps): VNode {
  const name = chat.people.name(user);
  const id = chat.people.hint(user) || (name !== user && `@${shortId(user, [])}`);
  return (
    <>
      <Avatar id={user} name={name} state={state} />
      <span class="lines">
        <span class="named">
          {children ? <SenderName chat={chat} user={user} /> : <bdi>{name}</bdi>}
          {!children && <BotBadge chat={chat} user={user} />}
        </span>
        <small class="quiet">{children ?? <bdi>{id}</bdi>}</small>
      </span>
    </>
  );
}

interface LinkProps extends PersonProps {
  class: string;
  /** For a link without text. */
  isAvatar?: boolean;
  children: ComponentChildren;
}

/** Opens a user's card. It is no tab stop, like the other controls of a message. */
export function CardLink({ chat, user, class: classes, isAvatar, children }: LinkProps): VNode {
  return (
    <button
      type="button"
      class={`card-link ${classes}`}
      tabIndex={-1}
      aria-haspopup="dialog"
      aria-label={isAvatar ? t.people.profileOf(chat.people.label(user)) : undefined}
      disabled={!user}
      onClick={() => (chat.social.card.value = user)}
    >
      {children}
    </button>
  );
}

/** The name of a sender. A long name is cut before its hint is. */
export function SenderName({ chat, user }: PersonProps): VNode {
  const [name, hint] = [chat.people.name(user), chat.people.hint(user)];
  return (
    <>
      <bdi>{name}</bdi>
      {hint && <bdi class="hint">{hint}</bdi>}
      <BotBadge chat={chat} user={user} />
    </>
  );
}

/** The card that `chat.social.card` names. */
export function OpenCard({ chat }: { chat: Chat }): VNode | null {
  const user = chat.social.card.value;
  return user ? <Card key={user} chat={chat} user={user} /> : null;
}

function Card({ chat, user }: PersonProps): VNode {
  const { people, social } = chat;
  const [asked, [attempt, problem]] = [useSignal<UserPresence | undefined>(undefined), useAttempt()];
  useEffect(() => {
    const room = chat.current.peek();
    const conversations = room && !room.partner ? [room.id] : [];
    chat.people.refresh(user);
    void chat.social.loadBlocked();
    // The presence of a stranger is refused.
    chat.client.getPresence({ users: [user], conversations }).then(
      ({ users }) => (asked.value = users.find((one) => one.user === user)),
      () => {},
    );
  }, [chat, user, asked]);
  const [name, presence] = [people.name(user), asked.value ?? people.presence(user)];
  const close = (): void => {
    social.card.value = "";
  };
  const write = async (): Promise<void> => {
    const conversation = await chat.client.direct(user);
    // The card can lie on top of the contacts.
    for (const dialog of document.querySelectorAll("dialog")) dialog.close();
    chat.open(conversation);
  };
  const line = people.isBot(user) ? readingLine(chat.current.value, user) : presenceLine(presence);
  const isBlocked = social.blocked.value.includes(user);
  return (
    <Dialog title={t.people.profile} onClose={close}>
      <div class="profile">
        <Avatar id={user} name={name} state={stateName(presence)} />
        <h3 dir="auto">{name}</h3>
        <bdi class="quiet id">@{user}</bdi>
        <BotBadge chat={chat} user={user} />
        <p dir="auto">{isBlocked ? t.people.isBlocked : line}</p>
        {user !== chat.user && (
          <div class="actions">
            {!isBlocked && (
              <button type="button" class="primary" onClick={() => attempt(write)}>
                {t.people.sendMessage}
              </button>
            )}
            {!isBlocked && <ContactActions chat={chat} user={user} attempt={attempt} />}
            {chat.encryption.isUsed.value && !people.isBot(user) && (
              <button type="button" aria-haspopup="dialog" onClick={() => (chat.encryption.dialog.value = { user })}>
                {t.encryption.safetyNumber}
              </button>
            )}
            <button type="button" class="danger" onClick={() => attempt(() => social.block(user, isBlocked))}>
              {isBlocked ? t.people.unblock : t.people.block}
            </button>
          </div>
        )}
        <Problem text={problem} />
      </div>
    </Dialog>
  );
}

function ContactActions({ chat: { social }, user, attempt }: PersonProps & { attempt: Attempt }): VNode {
  const state = social.stateOf(user);
  const [label, action] = {
    [ContactState.UNSPECIFIED]: [t.people.addContact, () => social.addContact(user)] as const,
    [ContactState.INCOMING]: [t.people.acceptContact, () => social.answerContact(user, false)] as const,
    [ContactState.OUTGOING]: [t.people.withdrawRequest, () => social.removeContact(user)] as const,
    [ContactState.CONTACT]: [t.people.removeContact, () => social.removeContact(user)] as const,
  }[state];
  return (
    <button type="button" onClick={() => attempt(action)}>
      {label}
    </button>
  );
}
