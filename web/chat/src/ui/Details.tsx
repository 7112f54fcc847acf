// A conversation's title, how the user keeps it, and its participants.

import { useSignal } from "@preact/signals";
import { type Participant, Role, type SetViewRequest } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import type { Room } from "../model/room.js";
import { counted, presenceLine, roleName, stateName } from "../text/words.js";
import { Invite } from "./Invite.js";
import { Avatar, Dialog, Field, type Fields, Form } from "./parts.js";

const ROLES = [Role.READER, Role.WRITER, Role.ADMIN, Role.OWNER];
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
      {details?.description && (
        <p class="text" dir="auto">
          {details.description}
        </p>
      )}
      <Keeping room={room} />
      {room.may("changeDetails") && (
        <details>
          <summary>Title and description</summary>
          <Form action="Save" onSubmit={rename}>
            <Field label="Title" name="title" value={details?.title} required />
            <label>
              Description
              <textarea name="description" dir="auto" defaultValue={details?.description} />
            </label>
          </Form>
        </details>
      )}
      {room.may("invite") && <Invite room={room} />}
      <h3>{counted(room.info.value?.participants ?? 0, "participant")}</h3>
      <ul>
        {all.slice(0, rows.value).map((one) => (
          <Person key={one.user} room={room} participant={one} />
        ))}
      </ul>
      {all.length > rows.value && (
        <button type="button" onClick={() => (rows.value += ROWS)}>
          Show more
        </button>
      )}
      {room.partner ? (
        <Blocking room={room} user={room.partner} />
      ) : (
        <details>
          <summary class="problem">Leave</summary>
          <Form
            action="Leave this conversation"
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
        Favourite
      </button>
      <button type="button" aria-pressed={room.isMuted} onClick={() => set({ muted: !room.isMuted })}>
        Mute
      </button>
      <button type="button" aria-pressed={!!view?.archived} onClick={() => set({ archived: !view?.archived })}>
        Archive
      </button>
      <button type="button" onClick={() => set({ unread: true })}>
        Mark as unread
      </button>
    </div>
  );
}

function Person({ room, participant: { user, role } }: { room: Room; participant: Participant }): VNode {
  const { client, chat } = room;
  const [name, presence, about] = [chat.people.name(user), chat.people.presence(user), { conversation: room.id, user }];
  const isManaged = !room.partner && user !== chat.user && room.role >= Math.max(Role.ADMIN, role);
  const isOpen = useSignal(false);
  const close = (): void => {
    isOpen.value = false;
  };
  const write = (): unknown =>
    user !== chat.user && client.direct(user).then((direct) => chat.open(direct), chat.report);
  return (
    <li class="person">
      <button type="button" class="plain" title={`Write to ${user}`} onClick={write}>
        <Avatar id={user} name={name} state={stateName(presence)} />
        <span class="lines">
          <span>
            <bdi>{name}</bdi> {name !== user && <small class="quiet">@{user}</small>}
          </span>
          <small class="quiet">{presenceLine(presence)}</small>
        </span>
      </button>
      {isManaged && (
        <button type="button" aria-label={`${roleName(role)}: manage ${name}`} onClick={() => (isOpen.value = true)}>
          {roleName(role)}
        </button>
      )}
      {!isManaged && !room.partner && <small class="quiet">{roleName(role)}</small>}
      {isOpen.value && (
        <Dialog title={name} onClose={close}>
          <Form
            action="Change role"
            onSubmit={(field) => client.changeRole({ ...about, role: Number(field("role")) }).then(close)}
          >
            {ROLES.filter((one) => one <= room.role).map((one) => (
              <label key={one} class="check">
                <input type="radio" name="role" value={one} defaultChecked={one === role} /> {roleName(one)}
              </label>
            ))}
          </Form>
          <Form action="Remove from the conversation" onSubmit={() => client.removeParticipant(about).then(close)} />
        </Dialog>
      )}
    </li>
  );
}

async function isBlocked({ client }: Room, user: string): Promise<boolean> {
  let page = await client.listBlocked({});
  while (page.next && !page.users.includes(user)) page = await client.listBlocked({ after: page.next });
  return page.users.includes(user);
}

function Blocking({ room, user }: { room: Room; user: string }): VNode {
  const blocks = useSignal<boolean | undefined>(undefined);
  useEffect(() => {
    isBlocked(room, user).then(
      (is) => (blocks.value = is),
      (error) => room.chat.reportUnlessPassing(error),
    );
  }, [room, user, blocks]);
  const remove = blocks.value;
  const toggle = (): unknown =>
    room.client.block({ user, remove }).then(() => (blocks.value = !remove), room.chat.report);
  return (
    <button type="button" class="danger" disabled={remove === undefined} onClick={toggle}>
      {remove ? "Unblock" : "Block"}
    </button>
  );
}
