// A conversation's title, how the user keeps it, and its participants.

import { useSignal } from "@preact/signals";
import { type Participant, Restriction, Role, type SetViewRequest } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import type { Room } from "../model/room.js";
import { moment } from "../text/time.js";
import { presenceLine, roleName, stateName } from "../text/words.js";
import { t } from "../texts/index.js";
import { AvatarEditor } from "./AvatarEditor.js";
import { readingLine } from "./bots/Badge.js";
import { EncryptionSettings } from "./encryption/InRoom.js";
import { Invite } from "./Invite.js";
import { Gallery } from "./media/Gallery.js";
import { ConversationNotifications } from "./Notifications.js";
import { Identity } from "./Person.js";
import { Field, type Fields, Form } from "./parts.js";
import { Clearing, VanishingSettings } from "./spaces/History.js";
import { isMutedNow, Manage, PermissionSettings, Restrictions } from "./spaces/Moderation.js";
import { SpaceSettings } from "./spaces/Spaces.js";

const ROWS = 30;

export function Details({ room }: { room: Room }): VNode {
  const { client, chat, id: conversation } = room;
  const [details, rows, all] = [room.shown.value?.details, useSignal(ROWS), room.participants.value];
  const rename = (field: Fields): Promise<unknown> => {
    const changed = (name: "title" | "description"): string | undefined =>
      field(name) === (details?.[name] ?? "") ? undefined : field(name);
    const [title, description] = [changed("title"), changed("description")];
    return (title ?? description) === undefined
      ? Promise.resolve()
      : client.update({ conversation, details: { title, description } });
  };
  return (
    <div class="stack">
      {!room.partner && room.may("changeDetails") && <AvatarEditor chat={chat} room={room} />}
      {details?.description && (
        <p class="text" dir="auto">
          {details.description}
        </p>
      )}
      <Keeping room={room} />
      <EncryptionSettings room={room} />
      <ConversationNotifications room={room} />
      <Gallery room={room} />
      {room.may("changeDetails") && (
        <details>
          <summary>{t.spaces.titleAndDescription}</summary>
          <Form action={t.core.save} onSubmit={rename}>
            <Field label={t.spaces.title} name="title" value={details?.title} required />
            <label>
              {t.spaces.description}
              <textarea name="description" dir="auto" defaultValue={details?.description} />
            </label>
          </Form>
        </details>
      )}
      {room.may("invite") && <Invite room={room} />}
      <VanishingSettings room={room} />
      <PermissionSettings room={room} />
      <Restrictions room={room} restriction={Restriction.BAN} />
      {room.shown.value?.permissions?.public && <Restrictions room={room} restriction={Restriction.MUTE} />}
      <SpaceSettings room={room} />
      <h3>{t.controls.participants(room.info.value?.participants ?? 0)}</h3>
      <ul>
        {all.slice(0, rows.value).map((one) => (
          <Person key={one.user} room={room} participant={one} />
        ))}
      </ul>
      {all.length > rows.value && (
        <button type="button" onClick={() => (rows.value += ROWS)}>
          {t.controls.showMore}
        </button>
      )}
      <Clearing room={room} />
      {room.partner ? (
        <Blocking room={room} user={room.partner} />
      ) : (
        <details>
          <summary class="problem">{t.spaces.leave}</summary>
          <Form
            action={t.spaces.leaveConversation}
            onSubmit={() => client.removeParticipant({ conversation, user: chat.user })}
          />
        </details>
      )}
    </div>
  );
}

function Keeping({ room }: { room: Room }): VNode {
  const view = room.view.value;
  type Change = Partial<Pick<SetViewRequest, "favourite" | "muted" | "archived" | "unread">>;
  const set = (change: Change): void => {
    // An open conversation would be read again at once.
    if (change.unread) room.chat.open(undefined);
    room.client.setView({ conversation: room.id, ...change }).catch(room.chat.report);
  };
  return (
    <div class="chips">
      <button
        type="button"
        aria-pressed={!!view?.favourite}
        onClick={() => set({ favourite: view?.favourite ? 0 : 1 })}
      >
        {t.spaces.favourite}
      </button>
      <button type="button" aria-pressed={room.isMuted} onClick={() => set({ muted: !room.isMuted })}>
        {t.spaces.mute}
      </button>
      <button type="button" aria-pressed={!!view?.archived} onClick={() => set({ archived: !view?.archived })}>
        {t.spaces.archive}
      </button>
      <button type="button" onClick={() => set({ unread: true })}>
        {t.spaces.markUnread}
      </button>
    </div>
  );
}

function Person({ room, participant }: { room: Room; participant: Participant }): VNode {
  const [{ chat }, { user, role, mutedUntilMs }] = [room, participant];
  const [name, presence] = [chat.people.label(user), chat.people.presence(user)];
  const muted = mutedUntilMs ? t.spaces.mutedUntil(moment(mutedUntilMs)) : t.spaces.isMuted;
  const isManaged = !room.partner && user !== chat.user && room.role >= Math.max(Role.ADMIN, role);
  const isOpen = useSignal(false);
  const close = (): void => {
    isOpen.value = false;
  };
  return (
    <li class="person">
      <button type="button" class="plain" aria-haspopup="dialog" onClick={() => (chat.social.card.value = user)}>
        <Identity chat={chat} user={user} state={stateName(presence)}>
          {(isMutedNow(participant) ? muted : readingLine(room, user) || presenceLine(presence)) || undefined}
        </Identity>
      </button>
      {isManaged && (
        <button type="button" aria-label={t.spaces.manage(roleName(role), name)} onClick={() => (isOpen.value = true)}>
          {roleName(role)}
        </button>
      )}
      {!isManaged && !room.partner && <small class="quiet">{roleName(role)}</small>}
      {isOpen.value && <Manage room={room} participant={participant} onClose={close} />}
    </li>
  );
}

function Blocking({ room: { chat }, user }: { room: Room; user: string }): VNode {
  useEffect(() => void chat.social.loadBlocked(), [chat]);
  const remove = chat.social.blocked.value.includes(user);
  return (
    <button type="button" class="danger" onClick={() => chat.social.block(user, remove).catch(chat.report)}>
      {remove ? t.spaces.unblock : t.spaces.block}
    </button>
  );
}
