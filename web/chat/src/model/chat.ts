// The state of the page: the user's conversations, the open one, and the connection.

import { batch, computed, effect, type ReadonlySignal, type Signal, signal } from "@preact/signals";
import {
  type Client,
  type Conversation,
  isPostsChannel,
  type Send,
  type Status,
  StentorError,
  TYPING,
} from "@stentor/client";
import { sentence } from "../text/words.js";
import { coalesce } from "./coalesce.js";
import { People } from "./people.js";
import { Room } from "./room.js";
import { Social } from "./social.js";

/** Conversations whose messages stay in memory, and so can be read without a connection. */
const KEPT_OPEN = 12;
/** Of partners in direct conversations, and of participants of the open one: all tabs together may watch 500. */
const WATCHED = 100;
const LIST_AGAIN_MS = 5_000;

export class Chat {
  readonly people: People;
  readonly social: Social;
  readonly status: Signal<Status>;
  readonly pending = signal<Send[]>([]);
  readonly current = signal<Room | undefined>(undefined);
  readonly isListed = signal(false);
  readonly isSignedOut = signal(false);
  /** What has gone wrong last. */
  readonly problem = signal("");
  readonly #rooms = new Map<string, Room>();
  readonly #all = signal<Room[]>([]);
  #opened: Room[] = [];

  /** Favourites first, then the newest. */
  readonly rooms: ReadonlySignal<Room[]> = computed(() => {
    const rank = (room: Room): number => room.view.value?.favourite || 2 ** 32;
    return this.#all.value
      .filter((room) => !room.view.value?.request && room.info.value && !isPostsChannel(room.info.value))
      .sort((a, b) => rank(a) - rank(b) || b.timeMs.value - a.timeMs.value);
  });

  constructor(
    readonly client: Client,
    readonly user: string,
  ) {
    this.people = new People(client);
    this.social = new Social(this);
    this.status = signal(client.status);
    this.#listen();
    const watched = computed(() => JSON.stringify(this.#watched()));
    effect(() => client.watchPresence(JSON.parse(watched.value)));
    addEventListener("popstate", () => this.#show(this.#rooms.get(history.state?.open)));
    // Other devices do not tell what they have read in large conversations.
    document.addEventListener("visibilitychange", () => document.hidden || this.#list());
  }

  /** Opens the first conversation: the named one, the direct one with a user, or on a wide screen the newest. */
  async arrive(conversation: string | undefined, partner: string | null): Promise<void> {
    const [direct] = await Promise.all([
      partner ? this.client.direct(partner).catch(this.report) : undefined,
      this.#list(),
    ]);
    const named = conversation && this.#rooms.has(conversation) ? conversation : direct;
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

  room(conversation: string): Room {
    const known = this.#rooms.get(conversation);
    if (known) return known;
    const room = new Room(this, conversation);
    this.#rooms.set(conversation, room);
    queueMicrotask(() => this.#publish());
    return room;
  }

  async signOut(): Promise<void> {
    // A store that cannot be used has nothing of the user.
    await this.client.signOut().catch(() => {});
    this.isSignedOut.value = true;
  }

  readonly report = (error: unknown): void => {
    this.problem.value = sentence(error);
  };

  /** For what the page does by itself, and does again with the next connection. */
  reportUnlessPassing(error: unknown): void {
    const passes = error instanceof StentorError && (error.retryable || error.reason === "NOT_A_PARTICIPANT");
    if (!passes && this.status.value.state !== "closed") this.report(error);
  }

  #publish(): void {
    const all = this.#all.value;
    if (all.length !== this.#rooms.size) this.#all.value = [...this.#rooms.values()];
  }

  #show(room: Room | undefined): void {
    this.current.value = room;
    if (!room) return;
    void room.refresh();
    if (room.partner) this.people.refresh(room.partner);
    this.#opened = [room, ...this.#opened.filter((other) => other !== room)];
    for (const old of this.#opened.splice(KEPT_OPEN)) old.release();
  }

  #drop(room: Room | undefined): void {
    if (!room) return;
    this.#rooms.delete(room.id);
    this.#all.value = [...this.#rooms.values()];
    room.release();
    if (this.current.value === room || room.outcomes.refused.length) this.#tellRemoval(room);
    if (this.current.value === room) this.open(undefined);
  }

  /** With what the user has written there in vain, which has no other place now. */
  #tellRemoval(room: Room): void {
    const unsent = room.outcomes.refused.map(({ send }) => ` Not sent: “${send.text}”`);
    this.problem.value = `You are no longer in ${room.title}.${unsent.join("")}`;
  }

  #watched(): { users: string[]; conversations: string[] } {
    const partners = this.rooms.value.flatMap((room) => room.partner ?? []).slice(0, WATCHED);
    const open = this.current.value?.shown.value;
    return { users: partners.sort(), conversations: open && open.participants <= WATCHED ? [open.conversation] : [] };
  }

  #listen(): void {
    const { client } = this;
    client.on("status", (status) => {
      const isNew = status.state === "online" && (this.status.value.state !== "online" || !status.upToDate);
      this.status.value = status;
      if (status.state === "closed" && status.refusal.reason === "SIGNED_OUT") this.isSignedOut.value = true;
      if (!isNew) return;
      void this.#list();
      void this.current.value?.refresh();
      for (const room of this.#rooms.values()) void room.draft.reconnected();
    });
    client.on("event", (event, conversation) => {
      const room = this.room(conversation);
      batch(() => room.onEvent(event));
      if (!room.listed.value) void this.#list();
    });
    client.on("skipped", (conversation, head) => {
      this.room(conversation).onStreamed(head);
      if (this.current.value?.id === conversation) void this.current.value.refresh();
      void this.#list();
    });
    client.on("ended", (conversation, why) => {
      if (["NOT_A_PARTICIPANT", "UNKNOWN_CONVERSATION"].includes(why.reason)) this.#drop(this.#rooms.get(conversation));
    });
    client.on("signal", ({ conversation, user, contentType }) => {
      if (contentType === TYPING && user !== this.user) this.room(conversation).onTyping(user);
    });
    client.on("receipts", ({ conversation, positions }) => this.room(conversation).onReceipts(positions));
    client.on("read", (conversation, seq) => this.room(conversation).unread.readUpto(seq));
    client.on("view", ({ conversation, view }) => this.room(conversation).onView(view));
    client.on("answered", (send, answer) => {
      const room = this.room(send.conversation);
      room.outcomes.answered(send, answer);
      if (answer instanceof StentorError && answer.reason === "NOT_A_PARTICIPANT") this.#tellRemoval(room);
    });
    client.on("pending", () => {
      this.pending.value = client.pending;
    });
    client.on("error", (error) => {
      if (error.reason === "STORAGE")
        this.report("this browser stores nothing: messages that are not sent yet end with the tab");
    });
  }

  readonly #list = coalesce(
    async () => {
      const before = new Map([...this.#rooms.values()].map((room) => [room, room.view.value]));
      const all = new Map<string, Conversation>();
      let after = "";
      do {
        const page = await this.client.list({ after });
        for (const listed of page.conversations) all.set(listed.conversation, listed);
        after = page.next;
      } while (after);
      batch(() => {
        for (const room of before.keys()) if (room.listed.value && !all.has(room.id)) this.#drop(room);
        for (const listed of all.values()) {
          const room = this.room(listed.conversation);
          room.onListed(listed);
          // A change that has come meanwhile is newer.
          if (room.view.value === before.get(room)) room.onView(listed.view);
        }
        this.#publish();
        this.isListed.value = true;
      });
    },
    (error) => {
      this.reportUnlessPassing(error);
      if (this.status.value.state === "online") setTimeout(this.#list, LIST_AGAIN_MS);
    },
  );
}
