// A task list: its ticks and its assignees.

import { useSignal } from "@preact/signals";
import { type CardState, Cards, type TaskList } from "@stentor/client";
import type { VNode } from "preact";
import "../../styles/cards.css";
import { cardsOf } from "../../model/cards.js";
import type { Room } from "../../model/room.js";
import { isolated } from "../../text/words.js";
import { t } from "../../texts/index.js";
import { brief } from "../Body.js";
import type { CardProps } from "../CardBody.js";
import { useWriteBar } from "../controls/Sending.js";
import { Avatar, Dialog, Icon, moveFocus } from "../parts.js";
import { useCardState } from "./state.js";

const words = t.cards.tasks;

export function TasksCard({ room, event: { seq }, card: { title, tasks } }: CardProps<TaskList>): VNode {
  const [state, bar] = [useCardState(room, seq), useWriteBar(room)];
  const known = new Map(state?.tasks.map((one) => [one.task, one]));
  const done = tasks.filter(({ id }) => known.get(id)?.done).length;
  return (
    <fieldset class="card tasks" disabled={!state || !!bar}>
      <legend dir="auto">{brief(title)}</legend>
      <ul>
        {tasks.map((task) => (
          <Task key={task.id} room={room} seq={seq} task={task} state={known.get(task.id)} />
        ))}
      </ul>
      <small class="quiet">{state ? words.progress(done, tasks.length) : words.name}</small>
    </fieldset>
  );
}

interface TaskProps {
  room: Room;
  seq: bigint;
  task: TaskList["tasks"][number];
  state?: CardState["tasks"][number];
}

function Task({ room, seq, task: { id, text }, state }: TaskProps): VNode {
  const { people } = room.chat;
  /** What was chosen here, until the state has it. */
  const chosen = useSignal<{ done: boolean } | undefined>(undefined);
  const anchor = useSignal<Element | undefined>(undefined);
  const change = async (changed: { done?: boolean; assignee?: string }): Promise<void> => {
    const request = { conversation: room.id, seq, task: id, ...changed };
    await room.client.call(Cards.method.changeTask, request).catch(room.chat.report);
    await cardsOf(room).refresh(seq);
  };
  const tick = async (done: boolean): Promise<void> => {
    const [mine, isWaiting] = [{ done }, !!chosen.value];
    chosen.value = mine;
    // One change at a time, so that they cannot overtake each other.
    if (isWaiting) return;
    for (let sent: typeof mine | undefined; chosen.value !== sent;) {
      sent = chosen.value;
      await change(sent ?? mine);
    }
    chosen.value = undefined;
  };
  const [isDone, assignee, name] = [chosen.value?.done ?? !!state?.done, state?.assignee ?? "", isolated(brief(text))];
  const label = assignee ? words.assigned(name, isolated(people.label(assignee))) : words.assign(name);
  return (
    <li class={isDone ? "done" : ""}>
      <div>
        <label>
          <input type="checkbox" checked={isDone} onChange={({ currentTarget }) => tick(currentTarget.checked)} />
          <span dir="auto">{text}</span>
        </label>
        {isDone && state?.doneBy && (
          <small class="quiet done-by">{words.doneBy(isolated(people.label(state.doneBy)))}</small>
        )}
      </div>
      <button
        type="button"
        class="plain assignee"
        aria-label={label}
        title={label}
        aria-haspopup="dialog"
        onClick={({ currentTarget }) => (anchor.value = currentTarget)}
      >
        {assignee ? <bdi>{people.label(assignee)}</bdi> : <Icon name="people" />}
      </button>
      {anchor.value && (
        <Dialog title={words.assign(name)} anchor={anchor.value} onClose={() => (anchor.value = undefined)}>
          <Assignees
            room={room}
            assignee={assignee}
            onPick={(user) => {
              anchor.value = undefined;
              void change({ assignee: user });
            }}
          />
        </Dialog>
      )}
    </li>
  );
}

/** The user comes first, and is offered also where the participants are concealed. */
function Assignees({
  room,
  assignee,
  onPick,
}: {
  room: Room;
  assignee: string;
  onPick: (user: string) => void;
}): VNode {
  const { user: self, people } = room.chat;
  const users = [...new Set([self, ...room.participants.value.map(({ user }) => user)])];
  const onKey = (key: KeyboardEvent): void => {
    // The list of messages around it has keys of its own.
    key.stopPropagation();
    moveFocus(key, "button");
  };
  return (
    <div role="toolbar" class="assignees" aria-orientation="vertical" onKeyDown={onKey}>
      {assignee && (
        <button type="button" class="plain" onClick={() => onPick("")}>
          {words.nobody}
        </button>
      )}
      {users.map((user) => (
        <button key={user} type="button" class="plain" aria-current={user === assignee} onClick={() => onPick(user)}>
          <Avatar id={user} name={people.name(user)} /> <bdi>{people.label(user)}</bdi>
        </button>
      ))}
    </div>
  );
}
