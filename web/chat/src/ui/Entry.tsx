// The composer's text box: its keys, suggestions and emoji.

import { useSignal } from "@preact/signals";
import { isMessage, text } from "@stentor/client";
import type { ComponentChildren, VNode } from "preact";
import { useEffect, useId, useLayoutEffect, useRef } from "preact/hooks";
import { draftDirection } from "../model/compose.js";
import type { Draft } from "../model/draft.js";
import { focusedInput } from "../model/focus.js";
import type { Room } from "../model/room.js";
import { isTyped, type Offer, offers } from "../text/commands.js";
import { t } from "../texts/index.js";
import { Offers } from "./bots/Composing.js";
import { EmojiButton } from "./EmojiPicker.js";
import type { Pane } from "./pane.js";
import { IconButton } from "./parts.js";
import { type Suggestion, Suggestions, suggestionsAt } from "./Suggestions.js";

/** A keyboard on the screen must not open by itself, and its Enter key begins a line. */
const isTouch = (): boolean => matchMedia("(pointer: coarse)").matches;

interface EntryProps {
  pane: Pane;
  draft: Draft;
  /** A bot's placeholder. */
  hint?: string;
  onSubmit: () => void;
  /** Stands before the button that sends. */
  children?: ComponentChildren;
}

export function Entry({ pane, draft, hint, onSubmit, children }: EntryProps): VNode {
  const { room } = pane;
  const [box, list] = [useRef<HTMLTextAreaElement>(null), useId()];
  const [place, caret] = [useSignal(0), useSignal(0)];
  const [typed, task] = [draft.text.value, pane.task.value];
  const suggested = suggestionsAt(room, typed, place.value < 0 ? 0 : Math.min(caret.value, typed.length));
  const commands = useCommands(room, place.value < 0 || task?.kind === "edit" ? "" : typed);
  const count = commands.length || suggested.all.length;
  const chosen = Math.min(place.value, count - 1);
  useLayoutEffect(() => {
    // After a dialog has closed, and before the next key: later it would take the focus from where the user has gone.
    if (task || !isTouch()) queueMicrotask(() => !focusedInput() && box.current?.focus());
  }, [task]);
  useLayoutEffect(() => fit(box.current));
  const complete = (choice: Suggestion | undefined): void => {
    const end = caret.value + Number(typed[caret.value] === " ");
    if (choice) insert(box.current, `${choice.text} `, choice.start, end);
  };
  const fill = (offer: Offer): void => insert(box.current, `${offer.text} `, 0, typed.length);
  const onKey = (event: KeyboardEvent): void => {
    // Enter also ends the composition of a character; Safari tells that by the key code only.
    if (event.isComposing || event.keyCode === 229 || event.shiftKey || event.altKey) return;
    const step = { ArrowDown: 1, ArrowUp: count - 1 }[event.key];
    const [offer, isChoice] = [commands[chosen], ["Enter", "Tab"].includes(event.key)];
    if (count && step !== undefined) place.value = (chosen + step) % count;
    else if (offer && event.key === "Enter" && !chosen && isTyped(offer, typed)) onSubmit();
    else if (offer && isChoice) fill(offer);
    else if (count && isChoice) complete(suggested.all[chosen]);
    else if (count && event.key === "Escape") place.value = -1;
    else if (event.key === "Enter" && !isTouch()) onSubmit();
    else if (event.key === "Escape" && task) pane.task.value = undefined;
    else if (event.key === "ArrowUp" && !typed) editLast(pane);
    else return;
    event.preventDefault();
  };
  const onMove = (): void => {
    caret.value = box.current?.selectionStart ?? 0;
  };
  const onInput = (value: string): void => {
    place.value = 0;
    onMove();
    draft.write(value);
    if (value && task?.kind !== "edit") room.client.typing(room.id);
  };
  const label = pane.thread ? t.composer.replyInThread : t.composer.message;
  return (
    <>
      {commands.length > 0 && <Offers id={list} offers={commands} place={chosen} onChoose={fill} />}
      {count > 0 && !commands.length && <Suggestions id={list} {...suggested} place={chosen} onChoose={complete} />}
      <textarea
        ref={box}
        rows={1}
        dir={draftDirection(room, typed) ?? "auto"}
        aria-label={label}
        placeholder={hint || label}
        {...(count ? { "aria-controls": list, "aria-activedescendant": `${list}-${chosen}` } : {})}
        value={typed}
        onInput={(event) => onInput(event.currentTarget.value)}
        onKeyDown={onKey}
        onKeyUp={onMove}
        onClick={onMove}
      />
      {!typed && room.bots.all.some((bot) => bot.commands.length) && (
        <IconButton icon="slash" label={t.bots.commands} onClick={() => insert(box.current, "/")} />
      )}
      <EmojiButton onPick={(emoji) => insert(box.current, emoji)} />
      {children}
      <IconButton icon="send" label={t.composer.send} onClick={() => [onSubmit(), box.current?.focus()]} />
    </>
  );
}

/** A bot can change its commands at any time, so they are loaded again whenever one is begun. */
function useCommands({ bots }: Room, typed: string): Offer[] {
  const isBegun = typed.startsWith("/");
  useEffect(() => void (isBegun && bots.all.length && bots.load()), [bots, isBegun]);
  return offers(bots.all, typed);
}

/** Replaces a range or the selection as typing would. Only `execCommand` keeps the browser's undo history. */
function insert(box: HTMLTextAreaElement | null, words: string, start?: number, end?: number): void {
  if (!box || box.readOnly) return;
  box.focus();
  box.setSelectionRange(start ?? box.selectionStart, end ?? box.selectionEnd);
  if (document.activeElement === box && document.execCommand("insertText", false, words)) return;
  box.setRangeText(words, box.selectionStart, box.selectionEnd, "end");
  box.dispatchEvent(new InputEvent("input", { bubbles: true }));
}

/** Lets the box grow with its text, where the browser does not. */
function fit(box: HTMLTextAreaElement | null): void {
  if (!box || CSS.supports("field-sizing", "content")) return;
  box.style.height = "auto";
  box.style.height = `${box.scrollHeight + 2}px`;
}

function editLast(pane: Pane): void {
  const { room, timeline } = pane;
  const event = timeline.events.findLast((event) => event.sender === room.chat.user && isMessage(event) && text(event));
  const pending = pane.outgoing.findLast(({ send, refusal }) => send.text && !refusal);
  if (pending) pane.editPending(pending.send);
  else if (event) pane.edit(event);
}
