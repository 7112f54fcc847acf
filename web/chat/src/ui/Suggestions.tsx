// What the composer suggests at the caret: people after `@`, and emoji after `:`.

import type { VNode } from "preact";
import { mentionable } from "../model/compose.js";
import { shortcodes } from "../model/emoji.js";
import type { Room } from "../model/room.js";
import { EVERYBODY, mentionAt, suggest } from "../text/mentions.js";
import { shortcodeAt, suggestShortcodes } from "../text/shortcodes.js";
import { t } from "../texts/index.js";
import { Avatar } from "./parts.js";

const MAX_SUGGESTIONS = 6;

export interface Suggestion {
  key: string;
  /** Replaces the text from `start` to the caret. */
  text: string;
  start: number;
  label: VNode;
}

export function suggestionsAt(room: Room, typed: string, caret: number): { title: string; all: Suggestion[] } {
  const emoji = room.draft.isVerbatim.value ? [] : suggestedEmoji(typed, caret);
  if (emoji.length) return { title: t.composer.emoji, all: emoji };
  return { title: t.composer.participants, all: suggestedPeople(room, typed, caret) };
}

function suggestedEmoji(typed: string, caret: number): Suggestion[] {
  const begun = shortcodeAt(typed, caret);
  if (!begun) return [];
  return suggestShortcodes(shortcodes, begun.query)
    .slice(0, MAX_SUGGESTIONS)
    .map(([name, emoji]) => ({ key: name, text: emoji, start: begun.start, label: <bdi>{`${emoji} :${name}:`}</bdi> }));
}

function suggestedPeople(room: Room, typed: string, caret: number): Suggestion[] {
  const mention = mentionAt(typed, caret);
  if (!mention) return [];
  const { start, query } = mention;
  const others = mentionable(room).filter(({ user }) => user !== room.chat.user);
  const isForAll = !room.partner && query !== "" && EVERYBODY.startsWith(query.toLowerCase());
  const everybody = isForAll ? [{ user: "", name: t.composer.everybody, handle: EVERYBODY }] : [];
  return [...suggest(others, query).slice(0, MAX_SUGGESTIONS), ...everybody].map(({ user, name, handle }) => ({
    key: user,
    text: `@${handle}`,
    start,
    label: (
      <>
        {user && <Avatar id={user} name={name} />}
        <bdi>{name}</bdi>
        {handle !== name && <bdi class="quiet">{user || `@${handle}`}</bdi>}
      </>
    ),
  }));
}

interface Props {
  id: string;
  title: string;
  all: Suggestion[];
  place: number;
  onChoose: (suggestion: Suggestion) => void;
}

export function Suggestions({ id, title, all, place, onChoose }: Props): VNode {
  return (
    <div id={id} class="suggestions" role="listbox" aria-label={title} onMouseDown={(event) => event.preventDefault()}>
      {all.map((suggestion, at) => (
        <button
          key={suggestion.key}
          id={`${id}-${at}`}
          type="button"
          class="plain"
          role="option"
          tabIndex={-1}
          aria-selected={at === place}
          onClick={() => onChoose(suggestion)}
        >
          {suggestion.label}
        </button>
      ))}
    </div>
  );
}
