// The forms that make and change task lists and calendar events.

import { useSignal } from "@preact/signals";
import { type CalendarEvent, cardMessage, cardOf, type Event, type TaskList } from "@stentor/client";
import type { VNode } from "preact";
import { fromFields, toFields } from "../../text/calendar.js";
import { t } from "../../texts/index.js";
import { DAY, HOUR, MINUTE, Select, WEEK } from "../controls/common.js";
import { addressed } from "../media/send.js";
import type { Pane } from "../pane.js";
import { Dialog, Field, type Fields, Form } from "../parts.js";
import { reminderWords } from "./Calendar.js";

const MAX_TASKS = 100;
const REMINDERS = [0, 10 * MINUTE, 30 * MINUTE, HOUR, DAY, WEEK];

interface Props<Shown> {
  pane: Pane;
  /** What is changed. Without it, a new message is sent. */
  earlier?: { event: Event; card: Shown };
  onClose: () => void;
}

async function save<Shown extends TaskList | CalendarEvent>(props: Props<Shown>, card: Shown): Promise<void> {
  const { pane, earlier, onClose } = props;
  if (earlier) {
    const { seq, fields } = earlier.event;
    await pane.room.client.edit({ conversation: pane.room.id, seq, fields, ...cardMessage(card) });
  } else pane.room.send(addressed(pane, cardMessage(card)));
  onClose();
}

/** The server counts bytes. A new card that it refused could not be corrected. */
function fitting(text: string, label: string, maxBytes: number): string {
  if (new TextEncoder().encode(text).length > maxBytes) throw new Error(t.cards.tooLong(label));
  return text;
}

function titleOf(field: Fields): string {
  if (!field("title")) throw new Error(t.cards.noTitle);
  return fitting(field("title"), t.cards.title, 256);
}

export function isEditableCard(event: Event): boolean {
  const type = cardOf(event)?.type;
  return type === "tasks" || type === "event";
}

export function EditCard({ pane, event, onClose }: { pane: Pane; event: Event; onClose: () => void }): VNode | null {
  const card = cardOf(event);
  if (card?.type === "tasks") return <TasksDialog pane={pane} earlier={{ event, card }} onClose={onClose} />;
  return card?.type === "event" ? <EventDialog pane={pane} earlier={{ event, card }} onClose={onClose} /> : null;
}

type Tasks = TaskList["tasks"];

/** An empty field at the end takes the next task. Its id is random, so that it never gets the state of a removed one. */
function withBlank(tasks: Tasks): Tasks {
  const isWanted = tasks.length < MAX_TASKS && tasks.at(-1)?.text !== "";
  return isWanted ? [...tasks, { id: Math.random().toString(36).slice(2, 10).padEnd(8, "0"), text: "" }] : tasks;
}

export function TasksDialog(props: Props<TaskList>): VNode {
  const [words, earlier] = [t.cards.tasks, props.earlier?.card];
  const rows = useSignal(withBlank(earlier?.tasks ?? []));
  const write = (id: string, text: string): void => {
    rows.value = withBlank(rows.value.map((row) => (row.id === id ? { id, text } : row)));
  };
  /** Enter leads to the next task, and sends from an empty one. */
  const onKey = (key: KeyboardEvent): void => {
    const input = key.target as HTMLInputElement;
    if (key.key !== "Enter" || key.isComposing || !input.value || !input.nextElementSibling) return;
    key.preventDefault();
    (input.nextElementSibling as HTMLElement).focus();
  };
  const submit = (field: Fields): Promise<void> => {
    const trimmed = rows.value.map(({ id, text }, at) => ({
      id,
      text: fitting(text.trim(), words.task(at + 1), 1_024),
    }));
    const tasks = trimmed.filter(({ text }) => text);
    if (!tasks.length) throw new Error(words.none);
    return save(props, { type: "tasks", title: titleOf(field), tasks });
  };
  return (
    <Dialog title={earlier ? words.edit : words.create} onClose={props.onClose}>
      <Form action={earlier ? t.cards.save : t.cards.send} onSubmit={submit}>
        <Field label={t.cards.title} name="title" value={earlier?.title} required />
        <div class="task-fields">
          {rows.value.map(({ id, text }, at) => (
            <input
              key={id}
              aria-label={words.task(at + 1)}
              placeholder={words.another}
              dir="auto"
              autocomplete="off"
              value={text}
              onInput={({ currentTarget }) => write(id, currentTarget.value)}
              onKeyDown={onKey}
            />
          ))}
        </div>
      </Form>
    </Dialog>
  );
}

export function EventDialog(props: Props<CalendarEvent>): VNode {
  const [words, earlier] = [t.cards.event, props.earlier?.card];
  const nextHour = new Date().setMinutes(60, 0, 0);
  const before = toFields(earlier ?? { start_ms: nextHour, end_ms: nextHour + HOUR });
  const [start, end, isAllDay] = [useSignal(before[0]), useSignal(before[1]), useSignal(!!earlier?.all_day)];
  const reminder = earlier ? earlier.remind_before_ms : 10 * MINUTE;
  const reminders = [...new Set([...REMINDERS, reminder ?? 0])].sort((a, b) => a - b);
  /** The end moves with the start. */
  const moveStart = (value: string): void => {
    const movedMs = Date.parse(`${end.value}Z`) + Date.parse(`${value}Z`) - Date.parse(`${start.value}Z`);
    if (Number.isFinite(movedMs)) end.value = new Date(movedMs).toISOString().slice(0, 16);
    start.value = value;
  };
  const input = (label: string, value: string, onChange: (value: string) => void, required = false): VNode => (
    <label>
      {label}
      <input
        type={isAllDay.value ? "date" : "datetime-local"}
        min={isAllDay.value ? "1971-01-01" : "1971-01-01T00:00"}
        max={isAllDay.value ? "9998-01-01" : "9998-01-01T00:00"}
        required={required}
        value={isAllDay.value ? value.slice(0, 10) : value}
        onChange={({ currentTarget: { value: now } }) =>
          onChange(now && isAllDay.value ? `${now}T${value.slice(11) || "09:00"}` : now)
        }
      />
    </label>
  );
  const submit = (field: Fields): Promise<void> => {
    // The fields cannot hold seconds, nor tell the two hours apart that the end of summer time repeats.
    const isSame = start.value === before[0] && end.value === before[1] && isAllDay.value === !!earlier?.all_day;
    const { start_ms, end_ms, zone, all_day } =
      earlier && isSame ? earlier : fromFields(start.value, end.value, isAllDay.value);
    if (end_ms && (end_ms < start_ms || (end_ms === start_ms && all_day))) throw new Error(words.endsEarly);
    return save(props, {
      type: "event",
      title: titleOf(field),
      ...{ start_ms, end_ms, zone, all_day },
      location: fitting(field("location"), words.location, 1_024) || undefined,
      description: fitting(field("description"), words.description, 4_096) || undefined,
      remind_before_ms: field("reminder") ? Number(field("reminder")) : undefined,
    });
  };
  return (
    <Dialog title={earlier ? words.edit : words.create} onClose={props.onClose}>
      <Form action={earlier ? t.cards.save : t.cards.send} onSubmit={submit}>
        <Field label={t.cards.title} name="title" value={earlier?.title} required />
        <label class="check">
          <input type="checkbox" checked={isAllDay.value} onChange={() => (isAllDay.value = !isAllDay.value)} />
          {words.allDay}
        </label>
        {input(words.start, start.value, moveStart, true)}
        {input(words.end, end.value, (value) => (end.value = value))}
        <Field label={words.location} name="location" value={earlier?.location} />
        <label>
          {words.description}
          <textarea name="description" rows={2} dir="auto" defaultValue={earlier?.description} />
        </label>
        <Select
          label={words.reminder}
          name="reminder"
          value={reminder ?? ""}
          options={[["", words.noReminder], ...reminders.map((ms): [number, string] => [ms, reminderWords(ms)])]}
        />
      </Form>
    </Dialog>
  );
}
