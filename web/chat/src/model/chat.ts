// The state of the page: the user's conversations, the open one, and the connection.

import { batch, computed, effect, type ReadonlySignal, signal } from "@preact/signals";
import {
  type Client,
  changeOf,
  GrowingAnswers,
  type InboxSnapshot,
  isHidden,
  isPostsChannel,
  type Send,
  type Status,
  StentorError,
  Stores,
  type Unread,
} from "@stentor/client";
import { sentence } from "../text/words.js";
import { t } from "../texts/index.js";
import { Calls } from "./calls.js";
import { Encryption } from "./encryption.js";
import { leaveInput } from "./focus.js";
import { watchNotes } from "./lasting.js";
import { mirror } from "./mirror.js";
import { REFUSED } from "./outcomes.js";
import { People } from "./people.js";
import { Pushes } from "./push.js";
import { Room } from "./room.js";
import { SCHEDULED } from "./scheduled.js";
import { Social } from "./social.js";
import { isStickerShelf } from "./stickers.js";

/** Conversations whose messages stay in memory, and so can be read without a connection. */
const KEPT_OPEN = 12;
/** Of partners in direct conversations, and of participants of the open one: all tabs together may watch 500. */
const WATCHED = 100;
const GONE = ["NOT_A_PARTICIPANT", "UNKNOWN_CONVERSATION"];

export class Chat {
  readonly stores: Stores;
  readonly growing: GrowingAnswers;
  readonly people: People;
  readonly social: Social;
  readonly pushes: Pushes;
  readonly calls: Calls;
  readonly encryption: Encryption;
  readonly status: ReadonlySignal<Status>;
  readonly unread: ReadonlySignal<Unread>;
  readonly pending = signal<Send[]>([]);
  readonly current = signal<Room | undefined>(undefined);
  readonly isListed = computed(() => this.#list.value.isLoaded);
  /** Until then, the page shows only what this browser has stored. */
  readonly hasConnected = signal(false);
  readonly isSignedOut = signal(false);
  /** What has gone wrong last. */
  readonly problem = signal("");
  /** Conversations that the user has lost while something was unsent there. */
  readonly lost = signal<Room[]>([]);
  /** Conversations with refused or scheduled messages. They stay loaded, so that the list shows a failure. */
  readonly #unfinished = new Set<Room>();
  readonly #rooms = new Map<string, Room>();
  readonly #list: ReadonlySignal<InboxSnapshot>;
  /** Those that the inbox has loaded. */
  readonly #all = signal<Room[]>([]);
  #opened: Room[] = [];

  /** The loaded ones: favourites first, then the newest. `loadAll` completes them. */
  readonly rooms: ReadonlySignal<Room[]> = computed(() => {
    const rank = (room: Room): number => room.view.value?.favourite || 2 ** 32;
    return this.#all.value
      .filter(
        (room) =>
          !room.view.value?.request &&
          room.item.value &&
          !isHidden(room.item.value) &&
          !isStickerShelf(room.info.value) &&
          !isPostsChannel(room.info.value),
      )
      .sort((a, b) => rank(a) - rank(b) || b.timeMs.value - a.timeMs.value);
  });

  constructor(
    readonly client: Client,
    readonly user: string,
  ) {
    this.stores = new Stores(client);
    this.growing = new GrowingAnswers(client);
    this.people = new People(this.stores);
    this.social = new Social(this);
    this.pushes = new Pushes(client);
    this.encryption = new Encryption(client);
    this.status = mirror(this.stores.status);
    this.unread = mirror(this.stores.inbox.unread);
    this.#list = mirror(this.stores.inbox.list());
    // The list's filter offers all spaces, however old their last message is.
    this.stores.inbox.list("spaces").subscribe(() => {});
    this.#listen();
    this.#followUnfinished();
    this.calls = new Calls(this);
    const watched = computed(() => JSON.stringify(this.#watched()));
    effect(() => client.watchPresence(JSON.parse(watched.value)));
    addEventListener("popstate", () => {
      leaveInput();
      this.#show(this.#opened.find(({ id }) => id === history.state?.open) ?? this.#loaded(history.state?.open));
    });
  }

  /** Opens the first conversation: the named one, the direct one with a user, or on a wide screen the newest. */
  async arrive(conversation: string | undefined, partner: string | null): Promise<void> {
    const { inbox } = this.stores;
    const [direct] = await Promise.all([
      partner ? this.client.direct(partner).catch(this.report) : undefined,
      new Promise((listed) => this.isListed.subscribe((isListed) => isListed && listed(true))),
    ]);
    const named = conversation && (await inbox.load(conversation)) ? conversation : direct;
    const first =
      named ||
      (matchMedia("(min-width: 48rem)").matches
        ? this.rooms.value.find(({ view }) => !view.value?.archived && !view.value?.unread)?.id
        : undefined);
    if (first && !this.current.value) this.open(first);
  }

  /** Without a conversation: shows the list. The browser's back button follows. */
  open(conversation: string | undefined): void {
    if (history.state?.open !== conversation) history.pushState({ open: conversation }, "");
    this.#show(conversation === undefined ? undefined : this.room(conversation));
  }

  /** Shows the list, unless the user has opened another conversation meanwhile. */
  closeRoom(conversation: string): void {
    if (this.current.value?.id === conversation) this.open(undefined);
  }

  room(conversation: string): Room {
    const known = this.#rooms.get(conversation);
    if (known) return known;
    const room = new Room(this, conversation);
    this.#rooms.set(conversation, room);
    return room;
  }

  /** Loads the remaining pages of the inbox, until the returned function is called. */
  loadAll(): () => void {
    return this.stores.search("").subscribe(() => {});
  }

  readonly report = (error: unknown): void => {
    this.problem.value = sentence(error);
  };

  /** For what the page does by itself, and does again with the next connection. */
  reportUnlessPassing(error: unknown): void {
    const passes = error instanceof StentorError && (error.retryable || error.reason === "NOT_A_PARTICIPANT");
    if (!passes && this.status.value.state !== "closed") this.report(error);
  }

  #loaded(conversation: string | undefined): Room | undefined {
    return conversation && this.stores.inbox.get(conversation) ? this.room(conversation) : undefined;
  }

  #publish(): void {
    this.#all.value = [...this.#rooms.values()].filter((room) => room.item.peek());
  }

  #show(room: Room | undefined): void {
    this.current.value = room;
    if (!room) return;
    void room.refresh();
    this.#opened = [room, ...this.#opened.filter((other) => other !== room)];
    for (const old of this.#opened.splice(KEPT_OPEN)) old.release();
  }

  #drop(room: Room | undefined, why: Pick<StentorError, "reason" | "message">): void {
    if (!room) return;
    room.refuseDrafts(why);
    if (this.current.value === room || room.outcomes.refused.length) this.#tellRemoval(room);
    this.closeRoom(room.id);
    this.#opened = this.#opened.filter((other) => other !== room);
    room.shown.value = undefined;
    room.bots.answers.clear();
    room.release();
  }

  #tellRemoval(room: Room): void {
    this.problem.value = t.list.removed(room.title);
    this.#offerUnsent(room);
  }

  #offerUnsent(room: Room): void {
    if (room.outcomes.refused.length && !this.lost.value.includes(room)) this.lost.value = [...this.lost.value, room];
  }

  /** Restores what other tabs and earlier visits have noted. */
  #followUnfinished(): void {
    const { client, stores } = this;
    const hold = (room: Room): void => {
      if (this.#unfinished.has(room)) return;
      this.#unfinished.add(room);
      stores.inbox.of(room.id).subscribe(() => {});
      if (!room.outcomes.refused.length) return;
      client.show({ conversation: room.id }).then(
        ({ role }) => role || this.#offerUnsent(room),
        (error) => GONE.includes(error.reason) && this.#offerUnsent(room),
      );
    };
    const stops = [
      watchNotes(REFUSED, ([conversation = "", clientId = ""]) => {
        this.room(conversation).outcomes.restore(clientId);
        hold(this.room(conversation));
      }),
      watchNotes(SCHEDULED, ([conversation = ""]) => {
        void this.room(conversation).scheduled.load();
        hold(this.room(conversation));
      }),
    ];
    client.on("status", ({ state }) => {
      if (state === "closed") for (const stop of stops) stop();
    });
  }

  #watched(): { users: string[]; conversations: string[] } {
    const partners = this.rooms.value.flatMap((room) => room.partner ?? []).slice(0, WATCHED);
    // The presence of concealed participants is refused.
    const open = this.current.value?.participants.value.length ? this.current.value.shown.value : undefined;
    return { users: partners.sort(), conversations: open && open.participants <= WATCHED ? [open.conversation] : [] };
  }

  #listen(): void {
    const { client, stores } = this;
    stores.inbox.on("change", (conversations) =>
      batch(() => {
        for (const id of conversations) this.room(id).onItem(stores.inbox.get(id));
        this.#publish();
      }),
    );
    let wasOnline = false;
    client.on("status", (status) => {
      const isNew = status.state === "online" && (!wasOnline || !(status.upToDate || status.delayed));
      wasOnline = status.state === "online";
      if (status.state === "closed" && status.refusal.reason === "SIGNED_OUT") this.isSignedOut.value = true;
      if (!isNew) return;
      this.hasConnected.value = true;
      void this.current.value?.refresh();
      for (const room of this.#rooms.values()) {
        void room.draft.reconnected();
        if (this.#unfinished.has(room) || room.scheduled.all.value.length) void room.scheduled.load();
      }
    });
    client.on("event", (event, conversation) => this.#rooms.get(conversation)?.onEvent(event));
    client.on("signal", (signal) => this.#rooms.get(signal.conversation)?.bots.onSignal(signal));
    client.on("skipped", (conversation) => this.current.value?.id === conversation && this.current.value.refresh());
    client.on("ended", (conversation, why) => {
      if (GONE.includes(why.reason)) this.#drop(this.#rooms.get(conversation), why);
    });
    client.on("view", ({ conversation, view }) => this.#rooms.get(conversation)?.draft.told(view?.draft ?? ""));
    client.on("answered", (send, answer) => {
      if (!(answer instanceof StentorError) || this.isSignedOut.value || answer.reason === "CANCELLED") return;
      const change = changeOf(send);
      if (change) this.report(answer);
      if (change && change.type !== "edit") return;
      const room = this.room(send.conversation);
      // The SDK's store drops a refused change, but an edit has a text of the user.
      if (change) stores.outgoing.add({ send, refusal: answer });
      room.outcomes.keep(send, answer);
      if (GONE.includes(answer.reason ?? "")) this.#tellRemoval(room);
    });
    client.on("pending", () => (this.pending.value = client.pending));
    client.on("error", ({ reason }) => reason === "STORAGE" && this.report(t.list.noStorage));
    client.on("error", ({ reason }) => {
      if (reason === "NOT_LOADED" && this.current.value?.isEncrypted) this.report(t.encryption.notLoaded);
    });
  }
}
