// Spaces: conversations that list others. Creating one, browsing and changing its list, and filtering by it.

import { type Signal, signal, useSignal } from "@preact/signals";
import { ConversationKind } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect, useRef } from "preact/hooks";
import type { Chat } from "../../model/chat.js";
import type { Room } from "../../model/room.js";
import { sentence } from "../../text/words.js";
import { t } from "../../texts/index.js";
import { Select, tell } from "../controls/common.js";
import { RoomPicker } from "../controls/RoomPicker.js";
import { Avatar, Check, Dialog, Field, type Fields, Form, IconButton, Problem, useAttempt } from "../parts.js";

/** The id of the space by which the list is filtered; empty: none. */
export const chosenSpace: Signal<string> = signal("");

const spacesOf = (chat: Chat): Room[] => chat.rooms.value.filter((room) => room.info.value?.space);
const entriesOf = (space: Room): Record<string, string> => space.shown.value?.details?.conversations ?? {};
const chosenOf = (chat: Chat): Room | undefined => spacesOf(chat).find(({ id }) => id === chosenSpace.value);

/** Whether the list shows a conversation under the chosen space. */
export function isInChosenSpace(chat: Chat): (room: Room) => boolean {
  const space = chosenOf(chat);
  return (room) => !space || room === space || Object.hasOwn(entriesOf(space), room.id);
}

export function SpaceBar({ chat }: { chat: Chat }): VNode | null {
  const [spaces, space, isBrowsing] = [spacesOf(chat), chosenOf(chat), useSignal(false)];
  useEffect(() => void space?.refresh(), [space]);
  if (!spaces.length) return null;
  const close = (): void => {
    isBrowsing.value = false;
  };
  return (
    <div class="space-bar">
      <select
        aria-label={t.spaces.space}
        value={space?.id ?? ""}
        onChange={({ currentTarget }) => (chosenSpace.value = currentTarget.value)}
      >
        <option value="">{t.spaces.allSpaces}</option>
        {spaces.map(({ id, title }) => (
          <option key={id} value={id}>
            {title}
          </option>
        ))}
      </select>
      {space && (
        <button type="button" aria-haspopup="dialog" onClick={() => (isBrowsing.value = true)}>
          {t.spaces.browse}
        </button>
      )}
      {space && isBrowsing.value && (
        <Dialog title={space.title} onClose={close}>
          <Entries space={space} onOpen={close} />
        </Dialog>
      )}
    </div>
  );
}

function Entries({ space, onOpen }: { space: Room; onOpen?: () => void }): VNode {
  const { chat, client } = space;
  const [attempt, problem] = useAttempt();
  useEffect(() => chat.loadAll(), [chat]);
  const joined = new Map(chat.rooms.value.map((room) => [room.id, room]));
  const open = async (conversation: string): Promise<void> => {
    if (!joined.has(conversation))
      await client.join({ conversation, space: space.id }).catch((error) => {
        if (error.reason !== "PERMISSION_DENIED") throw error;
        // It can be public instead.
        return client.join({ conversation }).catch(() => Promise.reject(new Error(t.spaces.notOpen)));
      });
    onOpen?.();
    chat.open(conversation);
  };
  const remove = async (conversation: string, name: string): Promise<void> => {
    await client.update({ conversation: space.id, details: { conversations: { [conversation]: "" } } });
    if (!joined.has(conversation) || (await client.show({ conversation })).details?.openTo !== space.id) return;
    await client.update({ conversation, details: { openTo: "" } }).catch(() => {
      chat.problem.value = t.spaces.staysOpen(name);
    });
  };
  const entries = Object.entries(entriesOf(space)).map(([id, name]) => ({ id, name: joined.get(id)?.title ?? name }));
  return (
    <div class="paged">
      <ul>
        {entries
          .sort((a, b) => a.name.localeCompare(b.name))
          .map(({ id, name }) => (
            <li key={id} class="row">
              <Avatar id={id} name={name} />
              <span class="lines">
                <bdi>{name}</bdi>
              </span>
              <button
                type="button"
                class={joined.has(id) ? "" : "primary"}
                aria-label={joined.has(id) ? t.spaces.openNamed(name) : t.spaces.joinNamed(name)}
                onClick={() => attempt(() => open(id))}
              >
                {joined.has(id) ? t.spaces.open : t.spaces.join}
              </button>
              {space.may("changeDetails") && (
                <IconButton
                  icon="close"
                  label={t.spaces.removeNamed(name)}
                  onClick={() => attempt(() => remove(id, name))}
                />
              )}
            </li>
          ))}
      </ul>
      <Problem text={problem} />
    </div>
  );
}

const namesOf = (rooms: Room[]): Record<string, string> =>
  Object.fromEntries(rooms.map(({ id, title }) => [id, title]));

/** Lets the participants of a space join these conversations, where the user may decide that. */
async function openTo(chat: Chat, space: string, rooms: Room[]): Promise<void> {
  const failures: string[] = [];
  for (const { id, title } of rooms)
    await chat.client
      .update({ conversation: id, details: { openTo: space } })
      .catch((error) => failures.push(t.spaces.notOpened(title, sentence(error))));
  if (failures.length) chat.problem.value = failures.join(" ");
}

export function NewSpace({ chat, onClose }: { chat: Chat; onClose: () => void }): VNode {
  const chosen = useSignal<Room[]>([]);
  const create = async (field: Fields): Promise<void> => {
    if (!chosen.value.length) throw new Error(t.controls.chooseConversation);
    const details = { title: field("title"), conversations: namesOf(chosen.value) };
    const { conversation } = await chat.client.create({ kind: ConversationKind.GROUP, historyFull: true, details });
    if (field("open")) await openTo(chat, conversation, chosen.value);
    onClose();
    chosenSpace.value = conversation;
    chat.open(conversation);
  };
  return (
    <Dialog title={t.spaces.newSpace} onClose={onClose}>
      <Form action={t.spaces.create} onSubmit={create}>
        <small class="quiet">{t.spaces.aboutSpaces}</small>
        <Field label={t.spaces.title} name="title" required />
        <RoomPicker chat={chat} rooms={chat.rooms.value.filter((room) => !room.partner)} chosen={chosen} />
        <Check label={t.spaces.openThem} name="open" />
      </Form>
    </Dialog>
  );
}

/** The part of a conversation's details: its own list, and the space that it is open to. */
export function SpaceSettings({ room }: { room: Room }): VNode | null {
  const { chat, client, id: conversation } = room;
  const [isSpace, mayChange] = [!!room.info.value?.space, room.may("changeDetails")];
  const now = room.shown.value?.details?.openTo ?? "";
  const others = new Map(spacesOf(chat).map(({ id, title }) => [id, title]));
  if (now && !others.has(now)) others.set(now, now);
  others.delete(conversation);
  const save = async (field: Fields): Promise<void> => {
    if (field("space") !== now) await client.update({ conversation, details: { openTo: field("space") } });
    tell(t.spaces.saved);
  };
  if (room.partner) return null;
  return (
    <>
      {isSpace && (
        <section aria-label={t.spaces.conversations}>
          <h3>{t.spaces.conversations}</h3>
          <Entries space={room} />
          {mayChange && <Adding space={room} />}
        </section>
      )}
      {mayChange && (!isSpace || others.size > 0) && (
        <details>
          <summary>{t.spaces.spaces}</summary>
          {others.size > 0 && room.may("invite") && (
            <Form action={t.spaces.setAccess} onSubmit={save}>
              <Select label={t.spaces.openTo} name="space" value={now} options={[["", t.spaces.noSpace], ...others]} />
            </Form>
          )}
          {!isSpace && <Adding space={room} />}
        </details>
      )}
    </>
  );
}

function Adding({ space }: { space: Room }): VNode {
  const { chat, client } = space;
  const [isOpen, chosen] = [useSignal(false), useSignal<Room[]>([])];
  /** After a refusal of the second step, the next try makes no other conversation. */
  const made = useRef<Record<string, string>>({});
  const close = (): void => {
    [isOpen.value, chosen.value, made.current] = [false, [], {}];
  };
  const add = async (field: Fields): Promise<void> => {
    const title = field("title");
    if (!title && !chosen.value.length) throw new Error(t.controls.chooseConversation);
    if (title && !Object.keys(made.current).length) {
      const details = { title, openTo: field("open") ? space.id : undefined };
      const encrypted = space.chat.encryption.isRequired.value;
      const request = { kind: ConversationKind.GROUP, historyFull: !encrypted, encrypted, details };
      const { conversation } = await client.create(request);
      made.current = { [conversation]: title };
    }
    const conversations = { ...namesOf(chosen.value), ...made.current };
    await client.update({ conversation: space.id, details: { conversations } });
    if (field("open")) await openTo(chat, space.id, chosen.value);
    close();
  };
  const others = chat.rooms.value.filter(
    (room) => !room.partner && room !== space && !Object.hasOwn(entriesOf(space), room.id),
  );
  return (
    <div class="form">
      <button type="button" aria-haspopup="dialog" onClick={() => (isOpen.value = true)}>
        {space.info.value?.space ? t.spaces.addConversations : t.spaces.makeSpace}
      </button>
      {isOpen.value && (
        <Dialog title={t.spaces.addConversations} onClose={close}>
          <Form action={t.spaces.add} onSubmit={add}>
            <RoomPicker chat={chat} rooms={others} chosen={chosen} />
            <Field label={t.spaces.newGroup} name="title" />
            <Check label={t.spaces.openThem} name="open" />
          </Form>
        </Dialog>
      )}
    </div>
  );
}
