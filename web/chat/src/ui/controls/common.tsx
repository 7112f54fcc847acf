// Small parts of the controls: durations, confirmations, paged lists and notices.

import { type Signal, signal, useSignal } from "@preact/signals";
import type { ComponentChildren, VNode } from "preact";
import { useEffect, useMemo, useReducer } from "preact/hooks";
import "../../styles/controls.css";
import { sentence } from "../../text/words.js";
import { locale, t } from "../../texts/index.js";
import { Dialog, Form, Problem } from "../parts.js";

export const SECOND = 1_000;
export const MINUTE = 60 * SECOND;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;
export const WEEK = 7 * DAY;
const UNITS = Object.entries({ week: WEEK, day: DAY, hour: HOUR, minute: MINUTE, second: SECOND });
/** The longest delay that `setTimeout` takes. */
const MAX_DELAY_MS = 2 ** 31 - 1;

/** In the largest unit that states it exactly. */
export function duration(ms: number | bigint): string {
  const [unit, size] = UNITS.find(([, size]) => Number(ms) % size === 0) ?? ["second", SECOND];
  return new Intl.NumberFormat(locale, { style: "unit", unit, unitDisplay: "long" }).format(Number(ms) / size);
}

interface DurationProps {
  label: string;
  name: string;
  /** In ms. */
  choices: number[];
  /** What 0 means. */
  none: string;
  value?: number;
}

export function DurationField({ label, name, choices, none, value = 0 }: DurationProps): VNode {
  const all = [...new Set([0, ...choices, value])].sort((a, b) => a - b);
  return <Select label={label} name={name} value={value} options={all.map((ms) => [ms, ms ? duration(ms) : none])} />;
}

interface SelectProps {
  label: string;
  name: string;
  value: number | string;
  options: [value: number | string, label: string][];
  disabled?: boolean;
}

/** Keeps the user's choice until `value` changes. */
export function Select({ label, value, options, ...select }: SelectProps): VNode {
  const chosen = useMemo(() => signal(String(value)), [value]);
  return (
    <label>
      {label}
      <select {...select} value={chosen.value} onChange={({ currentTarget }) => (chosen.value = currentTarget.value)}>
        {options.map(([value, label]) => (
          <option key={value} value={value}>
            {label}
          </option>
        ))}
      </select>
    </label>
  );
}

/** Whether a time lies ahead. The component is drawn again when it has passed. */
export function useIsAhead(ms: number): boolean {
  const [, changed] = useReducer<number, void>((count) => count + 1, 0);
  const isAhead = ms > Date.now();
  useEffect(() => {
    const timer = isAhead ? setTimeout(changed, Math.min(ms - Date.now(), MAX_DELAY_MS)) : undefined;
    return () => clearTimeout(timer);
  });
  return isAhead;
}

interface ConfirmProps {
  label: string;
  /** What follows from it. */
  effect: string;
  onConfirm: () => Promise<unknown>;
}

/** A button for what cannot be undone. */
export function Confirmed({ label, effect, onConfirm }: ConfirmProps): VNode {
  const isAsking = useSignal(false);
  const close = (): void => {
    isAsking.value = false;
  };
  return (
    <>
      <button type="button" class="danger" aria-haspopup="dialog" onClick={() => (isAsking.value = true)}>
        {label}
      </button>
      {isAsking.value && (
        <Confirmation title={label} onConfirm={onConfirm} onClose={close}>
          <p>{effect}</p>
        </Confirmation>
      )}
    </>
  );
}

interface ConfirmationProps {
  title: string;
  onConfirm: () => Promise<unknown>;
  onClose: () => void;
  children: ComponentChildren;
}

/** The question before something that cannot be undone. */
export function Confirmation({ title, onConfirm, onClose, children }: ConfirmationProps): VNode {
  return (
    <Dialog title={title} onClose={onClose}>
      <div class="severe">
        <Form action={t.controls.confirm} onSubmit={() => onConfirm().then(onClose)}>
          {children}
        </Form>
      </div>
    </Dialog>
  );
}

interface PagedProps<Item> {
  /** A new function starts the list again. */
  load: (after: string) => Promise<{ items: Item[]; next: string }>;
  empty: string;
  row: (item: Item) => ComponentChildren;
}

export function Paged<Item>({ load, empty, row }: PagedProps<Item>): VNode {
  const list = useMemo(() => {
    const state = signal({ items: [] as Item[], next: "", isLoading: false, problem: "" });
    const more = async (): Promise<void> => {
      const before = state.peek();
      if (before.isLoading) return;
      state.value = { ...before, isLoading: true, problem: "" };
      try {
        const { items, next } = await load(before.next);
        state.value = { items: [...before.items, ...items], next, isLoading: false, problem: "" };
      } catch (error) {
        state.value = { ...before, problem: sentence(error) };
      }
    };
    void more();
    return { state, more };
  }, [load]);
  const { items, next, isLoading, problem } = list.state.value;
  return (
    <div class="paged" tabIndex={items.length > 5 ? 0 : undefined}>
      <ul>{items.map(row)}</ul>
      {!items.length && !problem && !next && <p class="note">{isLoading ? t.core.loading : empty}</p>}
      <Problem text={problem} />
      {(next || problem) && (
        <button type="button" aria-disabled={isLoading} onClick={list.more}>
          {problem ? t.controls.tryAgain : t.controls.showMore}
        </button>
      )}
    </div>
  );
}

/** Confirms an action that changes nothing on the screen. */
export const notice: Signal<string> = signal("");
let noticeTimer: ReturnType<typeof setTimeout> | undefined;

export function tell(words: string): void {
  notice.value = words;
  clearTimeout(noticeTimer);
  noticeTimer = setTimeout(() => (notice.value = ""), 3_000);
}
