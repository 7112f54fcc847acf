// Chooses people: a search field with the directory's results, and chips for those who are chosen.

import { useSignal } from "@preact/signals";
import { ContactState } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect, useId, useMemo, useRef } from "preact/hooks";
import type { Chat } from "../model/chat.js";
import { Choice, PAUSE_MS } from "../model/choice.js";
import { t } from "../texts/index.js";
import { Identity } from "./Person.js";
import { Icon } from "./parts.js";

/** The state of a picker. A form reads it with `await choice.resolve()`. */
export function useChoice(chat: Chat, isExcluded?: (user: string) => boolean): Choice {
  const latest = useRef(isExcluded);
  latest.current = isExcluded;
  return useMemo(() => new Choice(chat, (user) => !!latest.current?.(user)), [chat]);
}

interface PickerProps {
  choice: Choice;
  label: string;
  /** For choosing one user: called instead of adding a chip. */
  onPick?: (user: string) => void;
  /** Shows the list before anything is typed. */
  isOpen?: boolean;
}

export function PeoplePicker({ choice, label, onPick, isOpen }: PickerProps): VNode {
  const [id, cursor, input] = [useId(), useSignal(0), useRef<HTMLInputElement>(null)];
  const { query, unknownId } = choice;
  const isShown = !!isOpen || !!query;
  const users = isShown ? choice.options : [];
  const options = unknownId ? [...users, unknownId] : users;
  // An id that nobody has is never chosen by Enter alone.
  const active = users.length ? Math.min(cursor.value, options.length - 1) : Math.min(cursor.value, options.length) - 1;
  useEffect(() => {
    cursor.value = 0;
    const timer = isShown ? setTimeout(() => choice.search(), query ? PAUSE_MS : 0) : undefined;
    return () => clearTimeout(timer);
  }, [choice, query, isShown, cursor]);
  useEffect(() => {
    if (active > 0 || cursor.peek()) document.getElementById(`${id}-${active}`)?.scrollIntoView({ block: "nearest" });
  }, [id, active, cursor]);
  const pick = (user: string): void => {
    if (user === choice.unknownId) choice.unknown.add(user);
    if (onPick) onPick(user);
    else choice.choose(user);
    input.current?.focus();
  };
  const onKey = async (event: KeyboardEvent): Promise<void> => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (event.isComposing) return;
    if (event.key === "Backspace" && !choice.text.value && !event.repeat) choice.drop(choice.chosen.value.at(-1) ?? "");
    if (!step && (event.key !== "Enter" || !(choice.query || cursor.value || onPick))) return;
    event.preventDefault();
    if (step) cursor.value = Math.max(0, Math.min(cursor.value + step, options.length - (users.length ? 1 : 0)));
    else if (choice.isCurrent && choice.query === query) options[active] && pick(options[active]);
    else await choice.firstMatch().then((user) => user && pick(user));
  };
  return (
    <div class={`picker ${isOpen ? "tall" : ""}`}>
      <label for={id}>{label}</label>
      <div class="chosen">
        <Chips choice={choice} onDropped={() => input.current?.focus()} />
        <input
          ref={input}
          id={id}
          type="text"
          role="combobox"
          aria-autocomplete="list"
          aria-expanded={options.length > 0}
          aria-controls={`${id}-list`}
          aria-activedescendant={active < 0 ? undefined : `${id}-${active}`}
          placeholder={choice.chosen.value.length ? "" : t.people.nameOrId}
          dir="auto"
          autocomplete="off"
          autocapitalize="off"
          value={choice.text.value}
          onInput={(event) => (choice.text.value = event.currentTarget.value)}
          onKeyDown={onKey}
        />
      </div>
      {isShown && <Results choice={choice} id={id} options={options} active={active} onPick={pick} />}
    </div>
  );
}

function Chips({ choice, onDropped }: { choice: Choice; onDropped: () => void }): VNode {
  const drop = (user: string): void => {
    choice.drop(user);
    onDropped();
  };
  const chips = choice.chosen.value.map((user) => {
    const label = choice.chat.people.label(user);
    const shown = choice.unknown.has(user) ? t.people.unverified(label) : label;
    return (
      <button key={user} type="button" aria-label={t.people.removeChosen(shown)} onClick={() => drop(user)}>
        <bdi>{shown}</bdi> <Icon name="close" />
      </button>
    );
  });
  return <>{chips}</>;
}

interface ResultsProps {
  choice: Choice;
  id: string;
  options: string[];
  active: number;
  onPick: (user: string) => void;
}

function Results({ choice, id, options, active, onPick }: ResultsProps): VNode {
  const [{ chat, unknownId }, matches] = [choice, choice.matches.value];
  const isOff = matches?.directory === "off";
  return (
    <div class="results">
      <p role="status" class={matches?.problem ? "note problem" : "note"}>
        {noteOf(choice)}
      </p>
      <div id={`${id}-list`} role="listbox" aria-label={t.people.matches} hidden={!options.length}>
        {options.map((user, at) => (
          <button
            key={user}
            id={`${id}-${at}`}
            type="button"
            role="option"
            class="plain entry-of-person"
            tabIndex={at === active ? 0 : -1}
            aria-selected={at === active}
            onClick={() => onPick(user)}
          >
            {user === unknownId ? (
              <span class="unknown">
                <strong>{t.people.useId(user)}</strong>
                <small class="quiet">{isOff ? t.people.idUnchecked : t.people.idUnknown}</small>
              </span>
            ) : (
              <Identity chat={chat} user={user} />
            )}
            {chat.social.stateOf(user) === ContactState.CONTACT && <small class="quiet">{t.people.contact}</small>}
          </button>
        ))}
      </div>
      {choice.isCurrent && matches?.next && (
        <button type="button" class="plain accent" onClick={() => choice.search(true)}>
          {t.people.showMore}
        </button>
      )}
    </div>
  );
}

function noteOf(choice: Choice): string {
  const [matches, isEmpty] = [choice.matches.value, !choice.options.length];
  if (!matches || !choice.isCurrent) return isEmpty ? t.people.searching : "";
  if (matches.problem) return matches.problem;
  if (matches.directory !== "whole") return t.people.exactIdsOnly;
  if (!isEmpty) return "";
  return matches.users.length || !matches.query ? t.people.nobodyElse : t.people.nobodyFound;
}
