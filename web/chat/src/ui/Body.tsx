// What a message says. All of it becomes text nodes; only addresses that `isLink` passes become links, and only its files are fetched.

import { useSignal } from "@preact/signals";
import {
  type Content,
  cardOf,
  contentOf,
  EntityKind,
  type Event,
  EventKind,
  isLink,
  messageOf,
  Role,
  text,
  whyUndecryptable,
} from "@stentor/client";
import type { ComponentChildren, VNode } from "preact";
import type { Room } from "../model/room.js";
import { type Block, blocksOf } from "../text/blocks.js";
import { addresses, type Entity, type Piece, pieces } from "../text/markup.js";
import { summary } from "../text/words.js";
import { t } from "../texts/index.js";
import { CardBody } from "./CardBody.js";
import { join } from "./dialogs.js";
import { Undecryptable } from "./encryption/InRoom.js";
import { Files } from "./media/Files.js";
import { LocationCard } from "./media/Location.js";

interface Props<Type extends Content["type"]> {
  room: Room;
  event: Event;
  content: Extract<Content, { type: Type }>;
}

/** A longer text is folded, so that one message cannot fill many screens. */
const FOLD = /^(?:[\s\S]{2000}|(?:[^\n]*\n){25})/;
const ONLY_EMOJI = /^(?:\p{Emoji_Presentation}|\p{Emoji}\ufe0f|\u200d){1,6}$/u;
const TAGS: Partial<Record<EntityKind, "strong" | "em" | "s" | "code" | "q" | "mark">> = {
  [EntityKind.BOLD]: "strong",
  [EntityKind.ITALIC]: "em",
  [EntityKind.STRIKETHROUGH]: "s",
  [EntityKind.CODE]: "code",
  [EntityKind.QUOTE]: "q",
  [EntityKind.MENTION]: "mark",
  [EntityKind.MENTION_ALL]: "mark",
};

export function Body({ room, event }: { room: Room; event: Event }): VNode {
  const cause = !event.deleted && whyUndecryptable(event);
  if (cause) return <Undecryptable cause={cause} />;
  if (!event.files.length || event.deleted) return <Said room={room} event={event} />;
  return (
    <>
      <Files room={room} event={event} />
      {!!event.content.value?.length && <Said room={room} event={event} />}
    </>
  );
}

function Said({ room, event }: { room: Room; event: Event }): VNode {
  const { chat } = room;
  if (event.content.case === "text") return <Text room={room} event={event} />;
  const card = cardOf(event);
  if (card) return <CardBody room={room} event={event} card={card} />;
  const [content, words] = [contentOf(event), summary(event, chat.people.label)];
  switch (content?.type) {
    case "poll":
      return <Poll room={room} event={event} content={content} />;
    case "card":
      return <Card room={room} event={event} content={content} />;
    case "location":
      return <LocationCard room={room} event={event} place={content} />;
    case "sticker":
      // Its `picture` is an address or an id of the application, which the page does not fetch.
      return <p class={`text ${ONLY_EMOJI.test(words) ? "sticker" : "quiet aside"}`}>{words}</p>;
    case "contact":
      return (
        <p class="text">
          <Folded whole={[words, content.user, content.phone, content.email].filter(Boolean).join("\n")} />
        </p>
      );
    case "invitation":
      return (
        <div class="card">
          <strong>{words}</strong>
          {event.sender !== chat.user && (
            <button type="button" class="primary" onClick={() => join(chat, content.token).catch(chat.report)}>
              {t.media.body.join}
            </button>
          )}
        </div>
      );
    default:
      return <p class={`text ${ONLY_EMOJI.test(words) ? "large" : "quiet aside"}`}>{words}</p>;
  }
}

function Link({ to, children }: { to: string; children: ComponentChildren }): VNode {
  if (!isLink(to)) return <span>{children}</span>;
  return (
    <a href={to} title={to} target="_blank" rel="noopener noreferrer">
      {children}
    </a>
  );
}

function Text({ room, event }: { room: Room; event: Event }): VNode {
  const isAction = event.kind === EventKind.ACTION;
  return (
    <div class={`text ${isAction ? "aside" : ""} ${ONLY_EMOJI.test(text(event)) ? "large" : ""}`} dir="auto">
      {isAction && <bdi>{room.chat.people.label(event.sender)} </bdi>}
      <Folded whole={text(event)} entities={event.entities} />
    </div>
  );
}

/** Only a text with `entities`, that of a message, has quotes and lists. */
export function Folded({ whole, entities }: { whole: string; entities?: Entity[] }): VNode {
  const isUnfolded = useSignal(false);
  const start = FOLD.exec(whole)?.[0].split("\n", 25).join("\n");
  const shown = start === undefined || isUnfolded.value ? whole : start;
  const blocks = entities ? blocksOf({ text: shown, entities }) : [];
  return (
    <>
      {blocks.some(({ kind }) => kind !== "text") ? blocks.map(laidOut) : pieces(shown, entities ?? []).map(marked)}
      {shown !== whole && (
        <button type="button" class="plain accent" onClick={() => (isUnfolded.value = true)}>
          {t.media.body.showAll}
        </button>
      )}
    </>
  );
}

/** For titles and labels, which are short unless somebody means harm. */
export function brief(words: string): string {
  return words.length > 300 ? `${words.slice(0, 300)}…` : words;
}

function laidOut(block: Block): VNode {
  if (block.kind === "text") return <p>{block.pieces.map(marked)}</p>;
  if (block.kind === "quote") return <blockquote dir="auto">{block.blocks.map(laidOut)}</blockquote>;
  const List = block.items.some(({ number }) => number) ? "ol" : "ul";
  return (
    <List dir="auto">
      {block.items.map(({ number, depth, pieces }, at) => (
        <li key={`${at} ${number}`} value={number} style={{ marginInlineStart: `${depth}em` }}>
          {pieces.map(marked)}
        </li>
      ))}
    </List>
  );
}

function marked({ text, entities }: Piece): ComponentChildren {
  const kinds = new Set(entities.map(({ kind }) => kind));
  const link = entities.find(({ kind }) => kind === EntityKind.LINK);
  let shown: ComponentChildren = text;
  if (link) shown = <Link to={link.value}>{text}</Link>;
  else if (!kinds.has(EntityKind.CODE))
    shown = addresses(text).map((part, at) =>
      at % 2 ? (
        <Link key={at} to={part}>
          {part}
        </Link>
      ) : (
        part
      ),
    );
  for (const kind of kinds) {
    const Tag = TAGS[kind];
    // `dir` isolates a mention, so that its name does not decide the direction of the text.
    if (Tag) shown = <Tag dir={Tag === "mark" ? "auto" : undefined}>{shown}</Tag>;
  }
  return kinds.has(EntityKind.SPOILER) ? <Spoiler>{shown}</Spoiler> : shown;
}

function Spoiler({ children }: { children: ComponentChildren }): VNode {
  const isShown = useSignal(false);
  return isShown.value ? (
    <span>{children}</span>
  ) : (
    <button type="button" class="spoiler" onClick={() => (isShown.value = true)}>
      {t.media.body.showSpoiler}
    </button>
  );
}

function Poll({ room, event: { seq, poll, sender, editedSeq }, content }: Props<"poll">): VNode {
  const { question, options, choices: most = 1, ends_ms } = content;
  /** What was chosen here, until the result has it. */
  const chosen = useSignal<number[] | undefined>(undefined);
  const [own, voters, conversation] = [chosen.value ?? poll?.own ?? [], poll?.voters ?? 0, room.id];
  const hasEnded = poll?.ended || (!!ends_ms && ends_ms <= Date.now());
  const [isFinal, isEncrypted] = [content.final === true, room.isEncrypted];
  const [isSettled, needsButton] = [isFinal && !!poll?.own.length, isFinal && most > 1];
  const vote = async (choices: number[]): Promise<void> => {
    // The poll must still be the anonymous one that the user has seen.
    const expectEditedSeq = content.anonymous ? editedSeq : undefined;
    await room.client.vote({ conversation, seq, choices, expectEditedSeq }).catch(room.chat.report);
    await room.timeline.refresh(seq);
    if (chosen.value === choices) chosen.value = undefined;
  };
  const choose = (option: number): void => {
    chosen.value = own.includes(option) ? own.filter((other) => other !== option) : [...own, option].slice(-most);
    if (!needsButton) void vote(chosen.value);
  };
  return (
    <fieldset class="card" disabled={hasEnded || !seq}>
      <legend dir="auto">{brief(question)}</legend>
      {options.map((option, at) => (
        <button
          key={at}
          type="button"
          class="option"
          aria-pressed={own.includes(at)}
          disabled={isSettled}
          onClick={() => choose(at)}
        >
          <bdi>{brief(option)}</bdi> <small>{t.media.body.votes(poll?.votes[at] ?? 0)}</small>
          <span class="share" style={{ width: `${(100 * (poll?.votes[at] ?? 0)) / (voters || 1)}%` }} />
        </button>
      ))}
      <small class="quiet">
        {hasEnded ? t.media.body.ended : most > 1 ? t.media.body.chooseUpTo(most) : t.media.body.chooseOne} ·{" "}
        {t.media.body.voters(voters)}
        {content.anonymous === true && !isEncrypted && ` · ${t.media.body.anonymous}`}
        {isFinal && !isEncrypted && ` · ${t.media.body.final}`}
        {needsButton && !isSettled && own.length > 0 && (
          <button type="button" class="plain accent" onClick={() => vote(own)}>
            {t.media.body.vote}
          </button>
        )}
        {!hasEnded && (sender === room.chat.user || (!room.partner && room.role >= Role.ADMIN)) && (
          <button
            type="button"
            class="plain accent"
            onClick={() => room.client.endPoll({ conversation, seq }).catch(room.chat.report)}
          >
            {t.media.body.endPoll}
          </button>
        )}
      </small>
    </fieldset>
  );
}

function Card({ room, event, content }: Props<"card">): VNode {
  const press = (button: string): void => room.send({ ...messageOf({ type: "press", button }), replyTo: event.seq });
  return (
    <div class="card">
      <strong dir="auto">{brief(content.title)}</strong>
      <p class="text" dir="auto">
        <Folded whole={content.text ?? ""} />
      </p>
      {content.buttons?.map(({ label, id = "", url }, at) =>
        url ? (
          <Link key={at} to={url}>
            {brief(label)}
          </Link>
        ) : (
          <button key={at} type="button" onClick={() => press(id)}>
            {brief(label)}
          </button>
        ),
      )}
    </div>
  );
}
