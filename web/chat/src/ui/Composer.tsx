// Where messages are written and edited. What cannot be sent stays in it.

import { useSignal } from "@preact/signals";
import { EventKind, isMessage, text } from "@stentor/client";
import type { VNode } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import type { Draft } from "../model/draft.js";
import type { Room } from "../model/room.js";
import { parse, unparse } from "../text/markup.js";
import { summary } from "../text/words.js";
import { PollDialog } from "./dialogs.js";
import { type Pane, useTimeline } from "./pane.js";
import { IconButton } from "./parts.js";

const SUGGESTIONS = 6;
/** A name that is being typed at the end of a text. */
const MENTIONING = /(?<=^|\s)@(\S*)$/;
/** A keyboard on the screen must not open by itself, and its Enter key begins a line. */
const isTouch = (): boolean => matchMedia("(pointer: coarse)").matches;

export function Composer({ pane }: { pane: Pane }): VNode {
  const { room } = pane;
  const [task, isAsking] = [pane.task.value, useSignal(false)];
  useTimeline(pane.timeline);
  const draft = task?.kind === "edit" ? task.draft : room.writing(pane.thread).draft;
  const about = task && pane.timeline.find(task.event.seq);
  if (!room.may("send")) return <p class="composer note">You can read here, but not write.</p>;
  return (
    <div class="composer">
      {task && (
        <div class="strip">
          <span>
            <strong class="accent">
              {task.kind === "reply" ? "Replying to" : task.isSaving ? "Saving…" : "Editing"}
            </strong>{" "}
            <bdi>{about && summary(about, room.chat.people.name)}</bdi>
          </span>
          <IconButton icon="close" label="Cancel" onClick={() => (pane.task.value = undefined)} />
        </div>
      )}
      <div class="entry">
        {!pane.thread && <IconButton icon="poll" label="New poll" onClick={() => (isAsking.value = true)} />}
        <Entry pane={pane} draft={draft} />
      </div>
      {isAsking.value && <PollDialog pane={pane} onClose={() => (isAsking.value = false)} />}
    </div>
  );
}

function Entry({ pane, draft }: { pane: Pane; draft: Draft }): VNode {
  const { room } = pane;
  const [box, list, place] = [useRef<HTMLTextAreaElement>(null), useId(), useSignal(0)];
  const [typed, task] = [draft.text.value, pane.task.value];
  const users = place.value < 0 ? [] : suggested(room, typed);
  useLayoutEffect(() => {
    // After a dialog has closed, and before the next key: later it would take the focus from where the user has gone.
    if (task || !isTouch()) queueMicrotask(() => box.current?.focus());
  }, [task]);
  useLayoutEffect(() => fit(box.current));
  const complete = (user: string | undefined): void => draft.write(typed.replace(MENTIONING, () => `@${user} `));
  const onKey = (event: KeyboardEvent): void => {
    // Enter also ends the composition of a character; Safari tells that by the key code only.
    if (event.isComposing || event.keyCode === 229 || event.shiftKey || event.altKey) return;
    const step = { ArrowDown: 1, ArrowUp: users.length - 1 }[event.key];
    if (users.length && step !== undefined) place.value = (place.value + step) % users.length;
    else if (users.length && ["Enter", "Tab"].includes(event.key)) complete(users[place.value]);
    else if (users.length && event.key === "Escape") place.value = -1;
    else if (event.key === "Enter" && !isTouch()) submit(pane, draft);
    else if (event.key === "Escape" && task) pane.task.value = undefined;
    else if (event.key === "ArrowUp" && !typed) editLast(pane);
    else return;
    event.preventDefault();
  };
  const onInput = (value: string): void => {
    place.value = 0;
    draft.write(value);
    if (value && task?.kind !== "edit") room.client.typing(room.id);
  };
  const press = (): void => {
    submit(pane, draft);
    box.current?.focus();
  };
  const label = pane.thread ? "Reply in thread" : "Message";
  const suggesting = users.length ? { "aria-controls": list, "aria-activedescendant": `${list}-${place.value}` } : {};
  return (
    <>
      {users.length > 0 && <Suggestions id={list} users={users} place={place.value} onChoose={complete} />}
      <textarea
        ref={box}
        rows={1}
        readOnly={task?.kind === "edit" && task.isSaving}
        dir="auto"
        aria-label={label}
        placeholder={label}
        {...suggesting}
        value={typed}
        onInput={(event) => onInput(event.currentTarget.value)}
        onKeyDown={onKey}
      />
      <IconButton icon="send" label="Send" onClick={press} />
    </>
  );
}

function Suggestions({
  id,
  users,
  place,
  onChoose,
}: {
  id: string;
  users: string[];
  place: number;
  onChoose: (user: string) => void;
}): VNode {
  return (
    <div
      id={id}
      class="suggestions"
      role="listbox"
      aria-label="Participants"
      onMouseDown={(event) => event.preventDefault()}
    >
      {users.map((user, at) => (
        <button
          key={user}
          id={`${id}-${at}`}
          type="button"
          class="plain"
          role="option"
          tabIndex={-1}
          aria-selected={at === place}
          onClick={() => onChoose(user)}
        >
          <bdi>{user}</bdi>
        </button>
      ))}
    </div>
  );
}

/** Lets the box grow with its text, where the browser does not. */
function fit(box: HTMLTextAreaElement | null): void {
  if (!box || CSS.supports("field-sizing", "content")) return;
  box.style.height = "auto";
  box.style.height = `${box.scrollHeight + 2}px`;
}

function suggested(room: Room, typed: string): string[] {
  const begun = MENTIONING.exec(typed.slice(-130))?.[1]?.toLowerCase();
  if (begun === undefined) return [];
  const others = room.participants.value.map(({ user }) => user).filter((user) => user !== room.chat.user);
  return others.filter((user) => user.toLowerCase().startsWith(begun)).slice(0, SUGGESTIONS);
}

function editLast(pane: Pane): void {
  const { room, timeline } = pane;
  const event = timeline.events.findLast((event) => event.sender === room.chat.user && isMessage(event) && text(event));
  if (event) pane.edit(event);
}

function submit(pane: Pane, draft: Draft): void {
  const { room, timeline } = pane;
  const [typed, task] = [draft.text.value.trimEnd().replace(/^\s*\n/, ""), pane.task.value];
  if (!typed || room.chat.status.value.state === "closed") return;
  const isAction = task?.kind !== "edit" && typed.startsWith("/me ");
  const users = new Set([
    ...room.participants.value.map(({ user }) => user),
    ...timeline.events.map(({ sender }) => sender),
  ]);
  const words = parse(isAction ? typed.slice(4) : typed, users);
  const [bytes, most] = [new TextEncoder().encode(words.text).length, room.info.value?.maxBodyBytes || Infinity];
  if (bytes > most) {
    room.chat.report(`this message has ${bytes.toLocaleString()} bytes, and may have ${most.toLocaleString()}`);
    return;
  }
  if (task?.kind !== "edit") {
    room.send({
      ...words,
      kind: isAction ? EventKind.ACTION : EventKind.MESSAGE,
      replyTo: task?.event.seq ?? pane.thread,
    });
    draft.write("");
    pane.task.value = undefined;
    pane.scroller.toEnd();
  } else if (typed === unparse(text(task.event), task.event.entities)) {
    pane.task.value = undefined;
  } else if (!task.isSaving) {
    const saving = { ...task, isSaving: true };
    pane.task.value = saving;
    void room.client
      .edit({ conversation: room.id, seq: task.event.seq, ...words })
      .catch(room.chat.report)
      .then((isSaved) => {
        if (pane.task.value === saving) pane.task.value = isSaved ? undefined : task;
      });
  }
}
