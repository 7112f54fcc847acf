// Message search: the field, the filters and the results. The sidebar has it for all conversations, and a panel for one.

import { type Signal, signal, useSignal } from "@preact/signals";
import { EntityKind, type SearchHit, text } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import type { Chat } from "../model/chat.js";
import { showMessage } from "../model/links.js";
import { useStore } from "../model/mirror.js";
import { keyOf, MessageSearch } from "../model/search.js";
import "../styles/search.css";
import { directionOf } from "../text/direction.js";
import { excerpt, type Stretch } from "../text/excerpt.js";
import { pieces } from "../text/markup.js";
import { brief, moment, shortDate } from "../text/time.js";
import { summary } from "../text/words.js";
import { t } from "../texts/index.js";
import { PeoplePicker, useChoice } from "./PeoplePicker.js";
import { Avatar, Dialog, Form, Icon, IconButton } from "./parts.js";

/** The sidebar shows the search instead of the list. */
export const isSearching: Signal<boolean> = signal(false);

/** Opens the search of all conversations, with these words or its last ones. */
export function openSearch(chat: Chat, words = ""): void {
  if (words) MessageSearch.of(chat).text.value = words;
  isSearching.value = true;
  // On a narrow screen the conversation covers the list.
  if (!document.querySelector<HTMLElement>(".sidebar")?.offsetWidth) chat.open(undefined);
  queueMicrotask(() => document.querySelector<HTMLInputElement>(".sidebar .search input")?.focus());
}

export function SidebarSearch({ chat }: { chat: Chat }): VNode {
  const close = (): void => {
    isSearching.value = false;
    queueMicrotask(() => document.getElementById("search")?.focus());
  };
  return <Search search={MessageSearch.of(chat)} onClose={close} />;
}

export function Search({ search, onClose }: { search: MessageSearch; onClose?: () => void }): VNode {
  const [root, input] = [useRef<HTMLElement>(null), useRef<HTMLInputElement>(null)];
  const label = search.conversation ? t.search.inConversation : t.search.messages;
  const rows = (): HTMLElement[] => [...(root.current?.querySelectorAll<HTMLElement>(".hit") ?? [])];
  useLayoutEffect(() => search.follow(), [search]);
  useLayoutEffect(() => {
    const field = input.current;
    const compose = ({ type }: Event): unknown => (search.isComposing.value = type === "compositionstart");
    for (const type of ["compositionstart", "compositionend"]) field?.addEventListener(type, compose);
    field?.focus();
    field?.setSelectionRange(field.value.length, field.value.length);
    return () => {
      search.isComposing.value = false;
    };
  }, [search]);
  const onKey = (event: KeyboardEvent): void => {
    // Safari ends the composition before the key that confirms it.
    if (event.isComposing || event.keyCode === 229 || (event.target as Element).closest("dialog")) return;
    const [all, step] = [[input.current, ...rows()], !event.altKey && { ArrowDown: 1, ArrowUp: -1 }[event.key]];
    const at = all.indexOf(event.target as HTMLElement);
    if (step && at >= 0) all[at + step]?.focus();
    else if (event.key === "Enter" && at === 0) void search.start();
    else if (event.key === "Escape" && onClose) onClose();
    else return;
    event.preventDefault();
  };
  return (
    <search ref={root} class="search" aria-label={label} onKeyDown={onKey}>
      <div class="field">
        {onClose && <IconButton icon="previous" label={t.search.back} onClick={onClose} />}
        <input
          ref={input}
          type="search"
          dir="auto"
          enterkeyhint="search"
          autocomplete="off"
          aria-label={label}
          placeholder={label}
          value={search.text.value}
          onInput={(event) => (search.text.value = event.currentTarget.value)}
        />
      </div>
      <Filters search={search} />
      {!search.conversation && <ServerNote chat={search.chat} />}
      <Results search={search} />
    </search>
  );
}

/** The page has loaded only some conversations, so it cannot rule out a plain one. */
function ServerNote({ chat }: { chat: Chat }): VNode | null {
  const hasEncrypted = chat.rooms.value.some((room) => room.isEncrypted);
  return hasEncrypted ? <small class="note">{t.search.reachesServer}</small> : null;
}

function Filters({ search }: { search: MessageSearch }): VNode {
  const [{ sender, from, to, hasFile, newestFirst }, dialog] = [
    search.filters.value,
    useSignal<"sender" | "days" | "">(""),
  ];
  const open = (which: typeof dialog.value): unknown => (dialog.value = which);
  const close = (): unknown => open("");
  const day = (value: string): string => value && shortDate(new Date(`${value}T00:00`).getTime());
  const chips: [label: string, isOn: boolean, onClick: () => void, isValue?: boolean][] = [
    [
      sender ? t.search.from(search.chat.people.label(sender)) : t.search.sender,
      !!sender,
      () => (sender ? search.filter({ sender: "" }) : open("sender")),
      true,
    ],
    [
      from || to ? t.search.days(day(from), day(to)) : t.search.date,
      !!(from || to),
      () => (from || to ? search.filter({ from: "", to: "" }) : open("days")),
      true,
    ],
    [t.search.hasFile, hasFile, () => search.filter({ hasFile: !hasFile })],
    [t.search.newestFirst, newestFirst, () => search.filter({ newestFirst: !newestFirst })],
  ];
  return (
    <div class="chips">
      {chips.map(([label, isOn, onClick, isValue], at) => (
        <button key={at} type="button" aria-pressed={isOn} onClick={onClick}>
          <bdi>{label}</bdi>
          {isOn && isValue && <Icon name="close" />}
        </button>
      ))}
      {dialog.value === "sender" && <SenderDialog search={search} onClose={close} />}
      {dialog.value === "days" && <DaysDialog search={search} onClose={close} />}
    </div>
  );
}

interface DialogProps {
  search: MessageSearch;
  onClose: () => void;
}

function SenderDialog({ search, onClose }: DialogProps): VNode {
  const choice = useChoice(search.chat);
  const pick = (sender: string): void => {
    search.filter({ sender });
    onClose();
  };
  return (
    <Dialog title={t.search.sender} onClose={onClose}>
      <div class="form">
        <PeoplePicker choice={choice} label={t.search.sentBy} onPick={pick} isOpen />
        <button type="button" onClick={() => pick(search.chat.user)}>
          {t.search.mine}
        </button>
      </div>
    </Dialog>
  );
}

function DaysDialog({ search, onClose }: DialogProps): VNode {
  const apply = (field: (name: string) => string): void => {
    const [from, to] = [field("from"), field("to")];
    search.filter(from && to && to < from ? { from: to, to: from } : { from, to });
    onClose();
  };
  return (
    <Dialog title={t.search.date} onClose={onClose}>
      <Form action={t.search.apply} onSubmit={apply}>
        {(["from", "to"] as const).map((name) => (
          <label key={name}>
            {name === "from" ? t.search.firstDay : t.search.lastDay}
            <input type="date" name={name} min="1970-01-02" max="9999-12-31" />
          </label>
        ))}
      </Form>
    </Dialog>
  );
}

function Results({ search }: { search: MessageSearch }): VNode {
  const [list, results] = [useRef<HTMLDivElement>(null), search.results.value];
  const [state, problem, hits] = [search.state.value, search.problem.value, results?.hits ?? []];
  const fill = (): void => {
    // The effect of a render without the page can run after that page has arrived.
    if (state !== "idle") return;
    const { scrollTop = 0, clientHeight = 0, scrollHeight = 0 } = list.current ?? {};
    if (!problem && clientHeight > 0 && scrollTop + 2 * clientHeight > scrollHeight) search.more();
  };
  useEffect(fill);
  const [words, filters] = [search.text.value, search.filters.value];
  useLayoutEffect(() => void (filters && words !== undefined && list.current?.scrollTo(0, 0)), [words, filters]);
  const isDone = state === "idle" && !!results && !results.next;
  const waiting = state === "slow" ? t.search.slow : t.list.searching;
  const note = isDone ? (hits.length ? t.search.found(hits.length) : t.search.nothing) : results ? "" : t.search.hint;
  return (
    <div ref={list} class="hits" onScroll={fill}>
      {results?.partial && <p class="note building">{t.list.partial}</p>}
      {results?.building && <p class="note building">{t.search.building}</p>}
      <ul aria-label={t.search.results} aria-busy={state !== "idle"}>
        {hits.map((hit, at) => (
          <Hit key={keyOf(hit)} search={search} hit={hit} isFirst={at === 0} />
        ))}
      </ul>
      <p role="status" class={problem ? "note problem" : "note"}>
        {problem || (state === "idle" ? note : waiting)}
      </p>
      {problem && (
        <button type="button" class="again" onClick={() => (results ? search.more() : search.start())}>
          {t.list.tryAgain}
        </button>
      )}
    </div>
  );
}

function Hit({ search, hit, isFirst }: { search: MessageSearch; hit: SearchHit; isFirst: boolean }): VNode | null {
  const [{ chat }, { conversation, event, highlights, label, labelHighlights }] = [search, hit];
  // It loads the title of a conversation that is not in the list yet.
  useStore(chat.stores.inbox.of(conversation));
  if (!event) return null;
  const [room, sender] = [chat.room(conversation), chat.people.label(event.sender)];
  const spoilers = event.entities.filter(({ kind }) => kind === EntityKind.SPOILER);
  const words = event.content.case === "text" ? excerpt(text(event), highlights, spoilers) : [];
  const showsLabel = labelHighlights.length > 0 || !words.length;
  const [who, title] = search.conversation ? [event.sender, sender] : [room.partner ?? room.id, room.title];
  const open = (): void => {
    search.opened.value = keyOf(hit);
    void showMessage(chat, { conversation, seq: event.seq });
  };
  return (
    <li>
      <button
        type="button"
        class="plain hit"
        aria-current={search.opened.value === keyOf(hit)}
        tabIndex={isFirst ? 0 : -1}
        onClick={open}
      >
        <Avatar id={who} name={title} />
        <span class="lines">
          <span class="line">
            <strong>
              <bdi>{title}</bdi>
            </strong>
            <small class="quiet" title={moment(event.timeMs)}>
              {brief(event.timeMs)}
            </small>
          </span>
          <span class="snippet">
            {who !== event.sender && (
              <span class="author">
                <bdi>{event.sender === chat.user ? t.core.you : sender}</bdi>:{" "}
              </span>
            )}
            {words.length || label ? <Marked all={words} of={event} /> : <bdi>{summary(event, chat.people.label)}</bdi>}
            {showsLabel && label && (
              <span class="label">
                <Icon name={event.files.length ? "file" : "poll"} /> <Marked all={excerpt(label, labelHighlights)} />
              </span>
            )}
          </span>
        </span>
      </button>
    </li>
  );
}

function Marked({ all, of }: { all: Stretch[]; of?: SearchHit["event"] }): VNode {
  const direction = of && directionOf(pieces(text(of), of.entities));
  return (
    <bdi dir={direction}>{all.map(({ text, isMatch }, at) => (isMatch ? <mark key={at}>{text}</mark> : text))}</bdi>
  );
}
