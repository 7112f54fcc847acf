// Small parts that many views have.

import { computed, useSignal } from "@preact/signals";
import type { ComponentChildren, VNode } from "preact";
import { useId, useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { isStored, pictures } from "../model/pictures.js";
import { sentence } from "../text/words.js";
import { t } from "../texts/index.js";

const ICONS = {
  back: "M14 5l-7 7 7 7",
  down: "M5 9l7 7 7-7",
  close: "M6 6l12 12M18 6L6 18",
  search: "M10.500 4a6.500 6.500 0 1 0 .01 0M15.500 15.500L20 20",
  plus: "M12 5v14M5 12h14",
  people: "M9 5a3.200 3.200 0 1 0 .01 0M3 19c0-6 12-6 12 0M16 5.200a3.200 3.200 0 0 1 0 6M18 15c2 .6 3 2 3 4",
  send: "M12 19V5M6 11l6-6 6 6",
  info: "M12 3a9 9 0 1 0 .01 0M12 11v5M12 8v.01",
  poll: "M6 19v-8M12 19V5M18 19v-5",
  tasks: "M4 7l2 2 3-4M12 7h8M4 16l2 2 3-4M12 16h8",
  calendar: "M4 6h16v14H4zM4 10h16M8 3v4M16 3v4",
  menu: "M5 7h14M5 12h14M5 17h14",
  thread: "M4 5h16v11H10l-4 4v-4H4zM8 9h8M8 12h5",
  timer: "M12 6a7 7 0 1 0 .01 0M12 13l3-3M10 3h4",
  bookmark: "M7 4h10v16l-5-4-5 4z",
  pin: "M8 4h8M10 4v6l-3 5h10l-3-5V4M12 15v6",
  muted: "M4 10v4h3l5 4V6l-5 4zM16 10l4 4M20 10l-4 4",
  star: "M12 4l2.500 5.200 5.500.8-4 4 1 5.600-5-2.700-5 2.700 1-5.600-4-4 5.500-.8z",
  hourglass: "M7 4h10M7 20h10M8 4c0 6 8 10 8 16M16 4c0 6-8 10-8 16",
  clock: "M12 4a8 8 0 1 0 .01 0M12 8v4l3 2",
  emoji: "M12 3a9 9 0 1 0 .01 0M9 10v.01M15 10v.01M8.500 14.500a4.500 4.500 0 0 0 7 0",
  attach:
    "M19 11l-7.500 7.500a4.500 4.500 0 0 1-6.500-6.500l7.500-7.500a3 3 0 0 1 4.300 4.300l-7.300 7.200a1.400 1.400 0 0 1-2-2l6.500-6.500",
  file: "M6 3h8l4 4v14H6zM14 3v4h4",
  download: "M12 4v11M7 11l5 5 5-5M5 20h14",
  play: "M8 5v14l11-7z",
  pause: "M9 5v14M15 5v14",
  stop: "M6 6h12v12H6z",
  bin: "M5 7h14M10 4h4M7 7l1 13h8l1-13",
  retry: "M19 12a7 7 0 1 1-3-5.700M17 3v4h-4",
  minus: "M5 12h14",
  previous: "M15 5l-7 7 7 7",
  next: "M9 5l7 7-7 7",
  microphone: "M9 6a3 3 0 0 1 6 0v5a3 3 0 0 1-6 0zM6 11a6 6 0 0 0 12 0M12 17v4",
  camera: "M3 7h12v10H3zM15 11l6-3v8l-6-3",
  sticker: "M20 13V7a3 3 0 0 0-3-3H7a3 3 0 0 0-3 3v10a3 3 0 0 0 3 3h6zM20 13h-4a3 3 0 0 0-3 3v4",
  place: "M12 21c-4-4-7-7.500-7-11a7 7 0 0 1 14 0c0 3.500-3 7-7 11zM12 8a2 2 0 1 0 .01 0",
  phone:
    "M5 4h3.500L10 8.500 8 10a11 11 0 0 0 6 6l1.500-2 4.500 1.500V19a1.500 1.500 0 0 1-1.500 1.500A16 16 0 0 1 3.500 5.500 1.500 1.500 0 0 1 5 4z",
  hangUp: "M2 12.500c5.500-5.300 14.500-5.300 20 0l-2.200 3.200-3.800-1.700v-2.500a13 13 0 0 0-8 0V14l-3.800 1.700z",
  microphoneOff:
    "M9.500 4.300A3 3 0 0 1 15 6v4.500M9 9v2a3 3 0 0 0 4.500 2.600M6 11a6 6 0 0 0 9.800 4.600M18 11l-.3 2M12 17v4M4 4l16 16",
  cameraOff: "M7 7H3v10h12v-2M11.500 7H15v4l6-3v8l-2-1M3 3l18 18",
  screen: "M3 5h18v12H3zM8 21h8M12 14V8M9.500 10.500L12 8l2.500 2.500",
  voice: "M6 10v4M12 5v14M18 9v6",
  sliders: "M4 8h8M17 8h3M4 16h3M12 16h8M14.500 5.500a2.500 2.500 0 1 0 .01 0M9.500 13.500a2.500 2.500 0 1 0 .01 0",
  expand: "M4 9V4h5M15 4h5v5M20 15v5h-5M9 20H4v-5",
  grid: "M4 5h16v14H4zM12 5v14M4 12h16",
  spotlight: "M4 5h16v14H4zM15 5v14M15 12h5",
  shield: "M12 3l7 3v6c0 4-3 7.500-7 9-4-1.500-7-5-7-9V6z",
  lock: "M6 11h12v9H6zM8.500 11V8a3.500 3.500 0 0 1 7 0v3",
  incoming: "M17 7L7 17M7 9v8h8",
  outgoing: "M7 17L17 7M9 7h8v8",
  keys: "M4 5h7v6H4zM14 5h6v6h-6zM4 14h16v5H4z",
  slash: "M15 5L9 19",
  tick: "M5 13l4 4L19 7",
  ticks: "M2 13l4 4L16 7M12 17L22 7",
};

export type IconName = keyof typeof ICONS;

export function Icon({ name, label }: { name: IconName; label?: string }): VNode {
  return (
    <svg class="icon" viewBox="0 0 24 24" role="img" aria-label={label} aria-hidden={!label}>
      <path d={ICONS[name]} />
    </svg>
  );
}

export function IconButton({ icon, label, onClick }: { icon: IconName; label: string; onClick: () => void }): VNode {
  return (
    <button type="button" class={`round ${icon}`} aria-label={label} title={label} onClick={onClick}>
      <Icon name={icon} />
    </button>
  );
}

interface PopupButtonProps {
  icon: IconName;
  label: string;
  class?: string;
  /** Gets the button, at which a menu opens. */
  onOpen: (anchor: Element) => void;
}

export function PopupButton({ icon, label, class: classes = "round", onOpen }: PopupButtonProps): VNode {
  return (
    <button
      type="button"
      class={classes}
      aria-label={label}
      title={label}
      aria-haspopup="dialog"
      onClick={({ currentTarget }) => onOpen(currentTarget)}
    >
      <Icon name={icon} />
    </button>
  );
}

/** The class of an id's own colour. */
export function hue(id: string): string {
  return `hue-${[...id].reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0)) % 9973, 0) % 8}`;
}

interface AvatarProps {
  /** A user, or a conversation of the user's list. */
  id: string;
  name: string;
  state?: string;
  /** For a conversation outside the list: its `picture`. */
  picture?: string;
}

/** The stored picture; without one, the first letter. */
export function Avatar({ id, name, state = "", picture }: AvatarProps): VNode {
  const letter = /[\p{L}\p{N}\p{Extended_Pictographic}#]/u.exec(name)?.[0] ?? "?";
  const [cache, url] = [pictures.value, useSignal("")];
  const found = useMemo(() => computed(() => JSON.stringify(cache?.find(id, name) ?? null)), [cache, id, name]);
  const key = picture === undefined ? found.value : JSON.stringify(isStored(picture) && { conversation: id, picture });
  useLayoutEffect(() => {
    const wanted = JSON.parse(key);
    url.value = "";
    return wanted ? cache?.hold(wanted, (loaded) => (url.value = loaded)) : undefined;
  }, [cache, key, url]);
  return (
    <span class={`avatar ${hue(id)} ${state}`} data-letter={letter.toUpperCase()} aria-hidden="true">
      {url.value && <img src={url.value} alt="" onError={() => (url.value = "")} />}
    </span>
  );
}

interface DialogProps {
  title: string;
  onClose: () => void;
  /** A menu opens at this element. */
  anchor?: Element;
  children: ComponentChildren;
}

/** Modal: it keeps the focus, ends with Escape, and gives the focus back. */
export function Dialog({ title, onClose, anchor, children }: DialogProps): VNode {
  const [ref, id] = [useRef<HTMLDialogElement>(null), useId()];
  useLayoutEffect(() => {
    const dialog = ref.current as HTMLDialogElement;
    dialog.showModal();
    if (anchor) place(dialog, anchor.getBoundingClientRect());
    else dialog.querySelector<HTMLElement>("input[type=text], input:not([type])")?.focus();
    // The backdrop is the only part of the dialog itself that can be hit.
    dialog.onclick = ({ target }) => {
      if (anchor && target === dialog) dialog.close();
    };
    return () => dialog.close();
  }, [anchor]);
  return (
    <dialog
      ref={ref}
      class={anchor ? "menu" : "sheet"}
      aria-labelledby={id}
      onClose={({ currentTarget }) => currentTarget.isConnected && onClose()}
    >
      <div class={anchor ? "unseen" : "heading"}>
        <h2 id={id}>{title}</h2>
        {!anchor && <IconButton icon="close" label={t.core.close} onClick={onClose} />}
      </div>
      {children}
    </dialog>
  );
}

function place(dialog: HTMLElement, at: DOMRect): void {
  const within = (wanted: number, room: number): string => `${Math.max(8, Math.min(wanted, room - 8))}px`;
  dialog.style.setProperty("--left", within(at.left, innerWidth - dialog.offsetWidth));
  const [lowest, above] = [innerHeight - dialog.offsetHeight, at.top - dialog.offsetHeight - 8];
  // Without room below its button it opens above, so that a picker does not cover the composer.
  dialog.style.setProperty("--top", within(at.bottom > lowest - 8 && above >= 8 ? above : at.bottom, lowest));
}

/** Shows nothing for an empty text. */
export function Problem({ text }: { text: string }): VNode | null {
  return text ? (
    <p role="alert" class="problem">
      {text}
    </p>
  ) : null;
}

export type Attempt = (change: () => Promise<unknown>) => Promise<void>;

/** What runs a change, and why the last one has failed. */
export function useAttempt(): [Attempt, string] {
  const problem = useSignal("");
  const attempt: Attempt = async (change) => {
    problem.value = "";
    await change().catch((error) => (problem.value = sentence(error)));
  };
  return [attempt, problem.value];
}

export type Fields = (name: string) => string;

interface FormProps {
  /** What stands on its button. */
  action: string;
  onSubmit: (field: Fields, form: HTMLFormElement) => unknown;
  children?: ComponentChildren;
}

/** Shows what its action throws, and keeps what was typed. */
export function Form({ action, onSubmit, children }: FormProps): VNode {
  const [problem, isBusy] = [useSignal(""), useSignal(false)];
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    if (isBusy.value) return;
    const form = event.currentTarget as HTMLFormElement;
    const data = new FormData(form);
    [problem.value, isBusy.value] = ["", true];
    try {
      await onSubmit((name) => String(data.get(name) ?? "").trim(), form);
    } catch (error) {
      problem.value = sentence(error);
    }
    isBusy.value = false;
  };
  return (
    <form class="form" onSubmit={submit} onInput={() => (problem.value = "")}>
      {children}
      <Problem text={problem.value} />
      <button type="submit" class="primary" aria-disabled={isBusy.value}>
        {action}
      </button>
    </form>
  );
}

interface FieldProps {
  label: string;
  name: string;
  value?: string;
  required?: boolean;
  placeholder?: string;
  /** Some browsers check the spelling on a server. */
  spellcheck?: boolean;
}

export function Field({ label, value, ...input }: FieldProps): VNode {
  return (
    <label>
      {label}
      <input {...input} defaultValue={value} dir="auto" autocomplete="off" autocapitalize="off" />
    </label>
  );
}

export function Check({ label, ...input }: { label: string; name: string; defaultChecked?: boolean }): VNode {
  return (
    <label class="check">
      <input type="checkbox" {...input} /> {label}
    </label>
  );
}

/** A button that removes or hides itself would leave the focus nowhere. It goes to the nearest thing that is still there. */
export function rescueFocus({ target }: MouseEvent): void {
  const button = (target as Element).closest("button");
  const around = [button?.closest("[data-seq]"), button?.closest(".pane")?.querySelector(".messages")];
  requestAnimationFrame(() => {
    const isShown = (element: Element | null | undefined): boolean => !!element?.getClientRects().length;
    if (!button || isShown(button) || (document.activeElement !== document.body && isShown(document.activeElement)))
      return;
    const next = [
      ...around,
      ...[".messages", ".rooms button"].map((selector) => document.querySelector(selector)),
    ].find(isShown);
    (next as HTMLElement | undefined)?.focus({ preventScroll: true });
  });
}

/** Moves the focus among the matching elements by the arrow keys. From outside it goes to the one at `first`. */
export function moveFocus(event: KeyboardEvent, selector: string, first = 0): void {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (!step || event.altKey) return;
  event.preventDefault();
  const all = [...(event.currentTarget as Element).querySelectorAll<HTMLElement>(selector)];
  const at = all.findIndex((element) => element.contains(document.activeElement));
  (at < 0 ? all.at(first) : all[at + step])?.focus();
}
