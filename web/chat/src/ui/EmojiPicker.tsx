// The emoji picker, for texts and reactions: search, categories, recent emoji and skin tones.

import { type Signal, useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect, useRef } from "preact/hooks";
import type { Emoji } from "../../emoji-data.js";
import { loadEmoji, noteEmoji, recentEmoji, searchEmoji, setSkinTone, skinTone } from "../model/emoji.js";
import "../styles/emoji.css";
import { language, t } from "../texts/index.js";
import { Dialog, PopupButton } from "./parts.js";

const COLUMNS = 8;
const MAX_RESULTS = 160;
const TONES = ["✋", "✋🏻", "✋🏼", "✋🏽", "✋🏾", "✋🏿"];
/** By Emojibase's numbers. */
const CATEGORIES = [
  [0, "😀", "smileys"],
  [1, "👋", "people"],
  [3, "🐻", "nature"],
  [4, "🍎", "food"],
  [5, "🚗", "travel"],
  [6, "⚽", "activities"],
  [7, "💡", "objects"],
  [8, "🔣", "symbols"],
  [9, "🏁", "flags"],
] as const;

interface PickerProps {
  /** It opens at this element. */
  anchor: Element;
  /** Called after `onClose`, when the page takes input again. */
  onPick: (emoji: string) => void;
  onClose: () => void;
}

export function EmojiButton({ onPick }: Pick<PickerProps, "onPick">): VNode {
  const anchor = useSignal<Element | undefined>(undefined);
  return (
    <>
      <PopupButton icon="emoji" label={t.composer.emoji} onOpen={(button) => (anchor.value = button)} />
      {anchor.value && <EmojiPicker anchor={anchor.value} onPick={onPick} onClose={() => (anchor.value = undefined)} />}
    </>
  );
}

export function EmojiPicker({ anchor, onPick, onClose }: PickerProps): VNode {
  const [all, hasFailed] = [useSignal<Emoji[] | undefined>(undefined), useSignal(false)];
  const [query, group, tone] = [useSignal(""), useSignal(0), useSignal(skinTone())];
  const root = useRef<HTMLDivElement>(null);
  useEffect(() => {
    loadEmoji().then(
      (loaded) => (all.value = loaded),
      () => (hasFailed.value = true),
    );
  }, [all, hasFailed]);
  const [known, isSearch] = [all.value ?? [], query.value.trim() !== ""];
  const found = isSearch
    ? searchEmoji(known, query.value).slice(0, MAX_RESULTS)
    : known.filter((emoji) => emoji.group === group.value);
  const choices = found.map(({ emoji, tones, names }) => ({ emoji: tones?.[tone.value - 1] ?? emoji, names }));
  const recent = (isSearch || group.value ? [] : recentEmoji()).map((emoji) => ({
    emoji,
    names: known.find((other) => other.emoji === emoji || other.tones?.includes(emoji))?.names ?? {},
  }));
  const pick = (emoji: string): void => {
    noteEmoji(emoji);
    root.current?.closest("dialog")?.close();
    onClose();
    onPick(emoji);
  };
  const onKey = (event: KeyboardEvent): void => {
    if (event.isComposing || !["Enter", "ArrowDown"].includes(event.key)) return;
    event.preventDefault();
    if (event.key === "ArrowDown") root.current?.querySelector<HTMLElement>(".emoji-grid button")?.focus();
    else if (isSearch && choices[0]) pick(choices[0].emoji);
  };
  const note = hasFailed.value ? t.composer.emojiFailed : all.value ? t.composer.noEmoji : t.core.loading;
  return (
    <Dialog title={t.composer.emoji} anchor={anchor} onClose={onClose}>
      <div class="emoji-picker" ref={root}>
        <div class="emoji-search">
          <input
            type="search"
            aria-label={t.composer.findEmoji}
            placeholder={t.composer.findEmoji}
            inputMode={matchMedia("(pointer: coarse)").matches && !isSearch ? "none" : "search"}
            onPointerDown={({ currentTarget }) => (currentTarget.inputMode = "search")}
            onInput={({ currentTarget }) => (query.value = currentTarget.value)}
            onKeyDown={onKey}
          />
          <Tones tone={tone} />
        </div>
        {!isSearch && <Categories group={group} />}
        <div class="emoji-list" key={group.value}>
          {recent.length > 0 && <Grid label={t.composer.recent} choices={recent} onPick={pick} />}
          {choices.length ? (
            <Grid label={t.composer.emoji} choices={choices} onPick={pick} />
          ) : (
            <p class="note">{note}</p>
          )}
        </div>
      </div>
    </Dialog>
  );
}

function Tones({ tone }: { tone: Signal<number> }): VNode {
  const choose = (chosen: number): void => {
    tone.value = chosen;
    setSkinTone(chosen);
  };
  return (
    <select
      aria-label={t.composer.skinTone}
      value={tone.value}
      onChange={({ currentTarget }) => choose(Number(currentTarget.value))}
    >
      {TONES.map((hand, at) => (
        <option key={hand} value={at}>
          {hand}
        </option>
      ))}
    </select>
  );
}

function Categories({ group }: { group: Signal<number> }): VNode {
  return (
    <div class="emoji-categories">
      {CATEGORIES.map(([number, emoji, name]) => (
        <button
          key={name}
          type="button"
          class="plain"
          aria-label={t.composer.categories[name]}
          title={t.composer.categories[name]}
          aria-pressed={group.value === number}
          onClick={() => (group.value = number)}
        >
          {emoji}
        </button>
      ))}
    </div>
  );
}

interface GridProps {
  label: string;
  choices: Pick<Emoji, "emoji" | "names">[];
  onPick: (emoji: string) => void;
}

function Grid({ label, choices, onPick }: GridProps): VNode {
  const onKey = (event: KeyboardEvent): void => {
    const step = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -COLUMNS, ArrowDown: COLUMNS }[event.key];
    if (!step) return;
    event.preventDefault();
    const buttons = [...((event.target as Element).closest(".emoji-list")?.querySelectorAll("button") ?? [])];
    buttons[buttons.indexOf(event.target as HTMLButtonElement) + step]?.focus();
  };
  return (
    <div class="emoji-grid" role="toolbar" aria-label={label} onKeyDown={onKey}>
      {choices.map(({ emoji, names }, at) => (
        <button
          key={emoji}
          type="button"
          class="plain"
          tabIndex={at ? -1 : 0}
          aria-label={names[language]}
          title={names[language]}
          onClick={() => onPick(emoji)}
        >
          {emoji}
        </button>
      ))}
    </div>
  );
}
