// Lists, searches and joins the app's public conversations.

import { type Signal, useSignal } from "@preact/signals";
import { type Client, ConversationKind, type PublicConversation } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect, useRef } from "preact/hooks";
import type { Chat } from "../model/chat.js";
import { PAUSE_MS, QUERY_CHARACTERS } from "../model/choice.js";
import { useStore } from "../model/mirror.js";
import { sentence } from "../text/words.js";
import { t } from "../texts/index.js";
import { watched } from "./Live.js";
import { Avatar } from "./parts.js";

const ROWS = 30;
/** A page of the server can be empty although more follow. */
const CALLS = 5;

interface Listing {
  query: string;
  found: PublicConversation[];
  next: string;
  partial?: boolean;
}

async function extended(client: Client, { query, found, next, partial }: Listing): Promise<Listing> {
  const added: PublicConversation[] = [];
  let after = next;
  for (let call = 0; call < CALLS && !added.length && (after || !call); call++) {
    const page = await client.listPublic({ query, after, limit: ROWS, allowPartial: true });
    partial ||= page.partial;
    added.push(...page.conversations);
    after = page.next;
  }
  return { query, found: [...found, ...added.sort((a, b) => b.participants - a.participants)], next: after, partial };
}

export function Browse({ chat, onClose }: { chat: Chat; onClose: () => void }): VNode {
  const [text, problem, listing] = [useSignal(""), useSignal(""), useSignal<Listing | undefined>(undefined)];
  const query = text.value.trim();
  const { current: load } = useRef(async (from: Listing): Promise<void> => {
    try {
      const loaded = await extended(chat.client, from);
      if (from.query === text.value.trim())
        [listing.value, problem.value] = [loaded, loaded.partial ? t.list.partial : ""];
    } catch (error) {
      problem.value = sentence(error);
    }
  });
  useEffect(() => {
    const timer = setTimeout(() => load({ query, found: [], next: "" }), query ? PAUSE_MS : 0);
    return () => clearTimeout(timer);
  }, [query, load]);
  const shown = listing.value;
  const none = shown?.query ? t.people.noPublicFound : t.people.noPublic;
  return (
    <div class="picker tall">
      <label>
        {t.people.publicConversations}
        <input
          type="text"
          dir="auto"
          autocomplete="off"
          maxLength={QUERY_CHARACTERS}
          placeholder={t.people.searchByTitle}
          value={text.value}
          onInput={(event) => (text.value = event.currentTarget.value)}
        />
      </label>
      <div class="results people">
        <p role="status" class={problem.value ? "note problem" : "note"}>
          {problem.value || (shown ? !shown.found.length && !shown.next && none : t.people.searching)}
        </p>
        <ul>
          {shown?.found.map((found) => (
            <Found key={found.conversation} chat={chat} found={found} problem={problem} onClose={onClose} />
          ))}
        </ul>
        {shown?.next && (
          <button type="button" class="plain accent" onClick={() => load(shown)}>
            {t.people.showMore}
          </button>
        )}
      </div>
    </div>
  );
}

interface FoundProps {
  chat: Chat;
  found: PublicConversation;
  problem: Signal<string>;
  onClose: () => void;
}

function Found({ chat, found, problem, onClose }: FoundProps): VNode {
  const { conversation, kind, participants, picture } = found;
  const [title, isJoined] = [found.title || conversation, !!useStore(chat.stores.inbox.of(conversation))];
  const enter = async (): Promise<void> => {
    if (!isJoined) await chat.client.join({ conversation });
    onClose();
    chat.open(conversation);
  };
  const watch = (): void => {
    onClose();
    watched.value = conversation;
  };
  const size = kind === ConversationKind.CHANNEL ? t.people.channelOf : t.people.groupOf;
  return (
    <li>
      <span class="entry-of-person">
        <Avatar id={conversation} name={title} picture={picture} />
        <span class="lines">
          <span>
            <bdi>{title}</bdi>
          </span>
          <small class="quiet">{size(participants)}</small>
        </span>
      </span>
      <span class="chips">
        {found.live && (
          <button type="button" onClick={watch}>
            {t.live.watch}
          </button>
        )}
        <button type="button" onClick={() => enter().catch((error) => (problem.value = sentence(error)))}>
          {isJoined ? t.people.open : t.people.join}
        </button>
      </span>
    </li>
  );
}
