// The user's contacts, contact requests and blocked users.

import { useSignal } from "@preact/signals";
import { ContactState } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import type { Chat } from "../model/chat.js";
import { locale, t } from "../texts/index.js";
import { PeoplePicker, useChoice } from "./PeoplePicker.js";
import { Identity } from "./Person.js";
import { type Attempt, Dialog, Icon, Problem, useAttempt } from "./parts.js";

const ROWS = 50;
/** Sorting loads the names, so longer lists keep the order of the ids. */
const SORTED = 500;

export function ContactsButton({ chat }: { chat: Chat }): VNode {
  const [isOpen, count] = [useSignal(false), chat.social.incoming.value.length];
  const label = count ? t.people.contactsWithRequests(count) : t.people.contacts;
  return (
    <>
      <button
        type="button"
        class="round contacts"
        aria-label={label}
        title={label}
        onClick={() => (isOpen.value = true)}
      >
        <Icon name="people" />
        {count > 0 && <span class="badge">{count}</span>}
      </button>
      {isOpen.value && <Contacts chat={chat} onClose={() => (isOpen.value = false)} />}
    </>
  );
}

type Action = [label: string, run: (user: string) => Promise<unknown>];

function Contacts({ chat, onClose }: { chat: Chat; onClose: () => void }): VNode {
  const [{ social }, [attempt, problem]] = [chat, useAttempt()];
  const choice = useChoice(chat, (user) =>
    [ContactState.CONTACT, ContactState.OUTGOING].includes(social.stateOf(user)),
  );
  useEffect(() => void social.loadBlocked(), [social]);
  const add = (user: string): unknown => attempt(() => social.addContact(user).then(() => (choice.text.value = "")));
  const write = async (user: string): Promise<void> => {
    const conversation = await chat.client.direct(user);
    onClose();
    chat.open(conversation);
  };
  const group = (title: string, users: string[], ...actions: Action[]): VNode | false =>
    users.length > 0 && <Group chat={chat} title={title} users={users} actions={actions} attempt={attempt} />;
  return (
    <Dialog title={t.people.contacts} onClose={onClose}>
      <div class="form">
        <PeoplePicker choice={choice} label={t.people.addAContact} onPick={add} />
        <Problem text={problem} />
        {group(
          t.people.incoming,
          social.incoming.value,
          [t.people.accept, (user) => social.answerContact(user, false)],
          [t.people.decline, (user) => social.answerContact(user, true)],
        )}
        {group(t.people.yourContacts, social.usersIn(ContactState.CONTACT), [t.people.write, write])}
        {group(t.people.outgoing, social.usersIn(ContactState.OUTGOING), [
          t.people.withdraw,
          (user) => social.removeContact(user),
        ])}
        {group(t.people.blocked, social.blocked.value, [t.people.unblock, (user) => social.block(user, true)])}
        {!social.contacts.value.length && <p class="note">{t.people.noContacts}</p>}
      </div>
    </Dialog>
  );
}

interface GroupProps {
  chat: Chat;
  title: string;
  users: string[];
  actions: Action[];
  attempt: Attempt;
}

function Group({ chat, title, users, actions, attempt }: GroupProps): VNode {
  const [rows, { name }] = [useSignal(ROWS), chat.people];
  const sorted = users.length > SORTED ? users : users.toSorted((a, b) => name(a).localeCompare(name(b), locale));
  return (
    <section class="people" aria-label={title}>
      <h3>{title}</h3>
      <ul>
        {sorted.slice(0, rows.value).map((user) => (
          <li key={user}>
            <button type="button" class="plain entry-of-person" onClick={() => (chat.social.card.value = user)}>
              <Identity chat={chat} user={user} />
            </button>
            <span class="chips">
              {actions.map(([label, action]) => (
                <button key={label} type="button" onClick={() => attempt(() => action(user))}>
                  {label}
                </button>
              ))}
            </span>
          </li>
        ))}
      </ul>
      {users.length > rows.value && (
        <button type="button" class="plain accent" onClick={() => (rows.value += ROWS)}>
          {t.people.showMore}
        </button>
      )}
    </section>
  );
}
