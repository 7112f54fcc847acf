// Message requests and invitations: their section in the list, and the bar in a conversation that is a request.

import type { InboxItem, ReceivedInvitation } from "@stentor/client";
import type { VNode } from "preact";
import type { Chat } from "../model/chat.js";
import type { Room } from "../model/room.js";
import { summary } from "../text/words.js";
import { t } from "../texts/index.js";
import { Identity } from "./Person.js";
import { Avatar } from "./parts.js";

export function Requests({ chat }: { chat: Chat }): VNode | null {
  const [requests, invitations] = [chat.social.requests.value, chat.social.invitations.value];
  if (!requests.length && !invitations.length) return null;
  return (
    <details class="requests people">
      <summary>
        <span>{t.people.requests}</span>
        <span class="badge">{requests.length + invitations.length}</span>
      </summary>
      <ul>
        {requests.map((entry) => (
          <Request key={entry.id} chat={chat} entry={entry} />
        ))}
        {invitations.map((invitation) => (
          <Invitation key={invitation.conversation} chat={chat} invitation={invitation} />
        ))}
      </ul>
    </details>
  );
}

function Request({ chat, entry: { id, partner, lastMessage } }: { chat: Chat; entry: InboxItem }): VNode {
  return (
    <li>
      <button
        type="button"
        class="plain entry-of-person"
        aria-current={chat.current.value?.id === id}
        onClick={() => chat.open(id)}
      >
        <Identity chat={chat} user={partner ?? ""}>
          <bdi>{lastMessage ? summary(lastMessage, chat.people.label) : t.people.wantsToWrite}</bdi>
        </Identity>
      </button>
    </li>
  );
}

function Invitation({ chat, invitation }: { chat: Chat; invitation: ReceivedInvitation }): VNode {
  const { conversation, inviter } = invitation;
  const title = invitation.title || conversation;
  const answer = (decline: boolean): unknown => chat.social.answerInvitation(conversation, decline).catch(chat.report);
  return (
    <li class="invitation">
      <span class="entry-of-person">
        <Avatar id={conversation} name={title} picture="" />
        <span class="lines">
          <span>
            <bdi>{title}</bdi>
          </span>
          <small class="quiet">{t.people.invitedBy(chat.people.label(inviter))}</small>
        </span>
      </span>
      <span class="chips">
        <button type="button" class="accent" onClick={() => answer(false)}>
          {t.people.accept}
        </button>
        <button type="button" onClick={() => answer(true)}>
          {t.people.decline}
        </button>
      </span>
    </li>
  );
}

/** Above the composer: the recipient's choices, or the sender's pending state. */
export function RequestBar({ room }: { room: Room }): VNode | null {
  const { chat, partner, id } = room;
  const [{ social }, isRecipient] = [chat, !!room.view.value?.request];
  if (!partner || !(isRecipient || room.info.value?.requestPending)) return null;
  const name = chat.people.label(partner);
  const answer = (decline: boolean): Promise<void> => social.answerRequest(id, decline).catch(chat.report);
  const block = (): unknown => social.block(partner, false).then(() => answer(true), chat.report);
  return (
    <section class="request-bar" aria-label={t.people.messageRequest}>
      <p>{isRecipient ? t.people.requestReceived(name) : t.people.requestSent(name)}</p>
      {isRecipient && (
        <div class="actions">
          <button type="button" class="primary" onClick={() => answer(false)}>
            {t.people.accept}
          </button>
          <button type="button" onClick={() => answer(true)}>
            {t.people.decline}
          </button>
          <button type="button" class="danger" onClick={block}>
            {t.people.block}
          </button>
        </div>
      )}
    </section>
  );
}
