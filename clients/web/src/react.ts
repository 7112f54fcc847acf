// Hooks for React and React Native (docs/sdks/typescript.md, "React"). Without a client, as on a server, they return empty values.

"use client";

import {
  createContext,
  createElement,
  type ReactElement,
  type ReactNode,
  useContext,
  useEffect,
  useMemo,
  useState,
  useSyncExternalStore,
} from "react";
import { type GrowingAnswer, GrowingAnswers } from "./bots/answers.js";
import type { Client } from "./client.js";
import type { Profile, UserPresence } from "./gen/stentor/v1/client_pb.js";
import type { Status } from "./options.js";
import type { Unread } from "./stores/inbox.js";
import type { InboxItem } from "./stores/inbox-item.js";
import { type InboxFilter, type InboxSnapshot, NOT_LOADED } from "./stores/inbox-list.js";
import { EMPTY, type MessagesSnapshot, type MessagesStore } from "./stores/messages.js";
import type { Receipts } from "./stores/receipts.js";
import type { ReadableStore } from "./stores/store.js";
import { Stores, type StoresOptions } from "./stores/stores.js";
import type { TimelineOptions } from "./timeline.js";

interface Shared {
  stores: Stores;
  answers: GrowingAnswers;
}

export interface StentorProviderProps extends StoresOptions {
  /**
   * A client, or a function that makes one. The provider calls the function after it has mounted, so never on a server, and
   * closes that client when it unmounts. Another function has no effect: give the provider another `key` for another user.
   */
  client: Client | (() => Client) | undefined;
  children?: ReactNode;
}

const Context = createContext<{ shared?: Shared } | undefined>(undefined);
/** Stores listen until their client closes, so a client gets them only once. */
const sharedOf = new WeakMap<Client, Shared>();

const NONE: readonly never[] = [];
const CONNECTING: Status = { state: "connecting" };
const NO_UNREAD: Unread = { conversations: 0, messages: 0, moreMessages: false, requests: 0 };
const NO_RECEIPTS: Receipts = { delivered: 0n, read: 0n, users: new Map() };
const subscribeToNothing = () => (): void => {};
const doNothing = async (): Promise<void> => {};

function share(client: Client, options: StoresOptions): Shared {
  const shared = sharedOf.get(client) ?? { stores: new Stores(client, options), answers: new GrowingAnswers(client) };
  sharedOf.set(client, shared);
  return shared;
}

export function StentorProvider({ client, children, withFields }: StentorProviderProps): ReactElement {
  const [own, setOwn] = useState<Shared>();
  // Hydration must see what the server has seen.
  const isHydrated = useSyncExternalStore(
    subscribeToNothing,
    () => true,
    () => false,
  );
  const makesClient = typeof client === "function";
  const given = makesClient || !isHydrated ? undefined : client;
  // The function is no dependency: an inline one would reconnect with every render.
  useEffect(() => {
    if (typeof client !== "function") return undefined;
    const made = client();
    setOwn(share(made, { withFields }));
    return () => {
      setOwn(undefined);
      void made.close();
    };
  }, [makesClient]);
  const shared = given ? share(given, { withFields }) : own;
  return createElement(Context.Provider, { value: useMemo(() => ({ shared }), [shared]) }, children);
}

function useShared(): Shared | undefined {
  const context = useContext(Context);
  if (!context) throw new Error("Stentor's hooks need a <StentorProvider> above them");
  return context.shared;
}

/** Undefined on a server, and until the provider has made its client. */
export function useStores(): Stores | undefined {
  return useShared()?.stores;
}

export function useClient(): Client | undefined {
  return useStores()?.client;
}

/** The snapshot of any store. `empty` stands for it without a store, on a server and during hydration; it must keep its identity. */
export function useStore<T>(store: ReadableStore<T> | undefined, empty: T): T {
  const getEmpty = (): T => empty;
  return useSyncExternalStore(store?.subscribe ?? subscribeToNothing, store?.getSnapshot ?? getEmpty, getEmpty);
}

export function useStatus(): Status {
  return useStore(useStores()?.status, CONNECTING);
}

export function useInbox(filter?: InboxFilter): InboxSnapshot & { more(): Promise<void> } {
  const list = useStores()?.inbox.list(filter);
  const snapshot = useStore(list, NOT_LOADED);
  return useMemo(() => ({ ...snapshot, more: list?.more ?? doNothing }), [snapshot, list]);
}

export function useUnread(): Unread {
  return useStore(useStores()?.inbox.unread, NO_UNREAD);
}

export function useConversation(conversation: string): InboxItem | undefined {
  return useStore(useStores()?.inbox.of(conversation), undefined);
}

/** `options` need not keep their identity: as in `Stores.messages`, only `thread` selects another store. `shortenRuns` is on. */
export function useMessages(
  conversation: string,
  options?: TimelineOptions,
): MessagesSnapshot & Pick<MessagesStore, "older" | "newer" | "latest" | "around"> {
  const store = useStores()?.messages(conversation, { shortenRuns: true, ...options });
  const snapshot = useStore(store, EMPTY);
  return useMemo(() => {
    const { older = doNothing, newer = doNothing, latest = doNothing, around = doNothing } = store ?? {};
    return { ...snapshot, older, newer, latest, around };
  }, [snapshot, store]);
}

export function useProfile(user: string): Profile | undefined {
  return useStore(useStores()?.profiles.of(user), undefined);
}

/** Of a user whom `client.watchPresence` covers. */
export function usePresence(user: string): UserPresence | undefined {
  return useStore(useStores()?.presence.of(user), undefined);
}

export function useTyping(conversation: string): readonly string[] {
  return useStore(useStores()?.typing.of(conversation), NONE);
}

export function useReceipts(conversation: string): Receipts {
  return useStore(useStores()?.receipts.of(conversation), NO_RECEIPTS);
}

export function useGrowingAnswers(conversation: string): readonly GrowingAnswer[] {
  return useStore(useShared()?.answers.of(conversation), NONE);
}
