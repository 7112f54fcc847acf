// One conversation as this page knows it.

import { computed, type ReadonlySignal, type Signal, signal } from "@preact/signals";
import {
  type Client,
  type Conversation,
  type ConversationView,
  EntityKind,
  type Event,
  isMessage,
  type Message,
  type Participant,
  type Permissions,
  type ReceivedPosition,
  Relation,
  Role,
  relate,
  Timeline,
} from "@stentor/client";
import { note } from "./account.js";
import type { Chat } from "./chat.js";
import { coalesce } from "./coalesce.js";
import { Draft } from "./draft.js";
import { lastingNote } from "./lasting.js";
import { Outcomes } from "./outcomes.js";
import { isOutOfList } from "./threads.js";
import { Unread } from "./unread.js";

const TYPING_MS = 5_000;
const PARTICIPANTS = 500;
/** The last message is looked for among so many events. */
const PREVIEW_EVENTS = { first: 5, most: 300 };
/** Relations that change what `show` tells. */
const OF_SHOWN = [Relation.PINNED, Relation.UNPINNED, Relation.DELETED];

/** What a composer does instead of sending a plain message. An edit has a text of its own. */
export type Task = { kind: "reply"; event: Event } | { kind: "edit"; event: Event; draft: Draft; isSaving?: boolean };

/** What is being written in a conversation or a thread. It stays while the user is elsewhere. */
export interface Writing {
  draft: Draft;
  task: Signal<Task | undefined>;
}

export function mentions(event: Event, user: string): boolean {
  return event.entities.some(
    ({ kind, value }) => kind === EntityKind.MENTION_ALL || (kind === EntityKind.MENTION && value === user),
  );
}

export class Room {
  readonly listed = signal<Conversation | undefined>(undefined);
  /** With description, pins and permissions; only of rooms that were opened. */
  readonly shown = signal<Conversation | undefined>(undefined);
  readonly view = signal<ConversationView | undefined>(undefined);
  readonly last = signal<Event | undefined>(undefined);
  /** The first ones by name. */
  readonly participants = signal<Participant[]>([]);
  /** How far any other participant has come. */
  readonly marks = signal({ delivered: 0n, read: 0n });
  readonly typing = signal<string[]>([]);
  readonly unread = new Unread();
  readonly outcomes: Outcomes;
  readonly draft: Draft;
  /** The other user of a direct conversation. */
  readonly partner: string | undefined;
  readonly #typists = new Map<string, ReturnType<typeof setTimeout>>();
  readonly #writings = new Map<bigint, Writing>();
  #timeline: Timeline | undefined;
  /** The last seq of the stream, and the one that `last` is good for. */
  #streamed = 0n;
  #previewed = 0n;

  constructor(
    readonly chat: Chat,
    readonly id: string,
  ) {
    const [, ...users] = /^direct\/([^/]+)\/(.+)$/.exec(id) ?? [];
    this.partner = users.find((user) => user !== chat.user) ?? users[0];
    this.outcomes = new Outcomes(note("refused", id));
    this.draft = new Draft((draft) => chat.client.setView({ conversation: id, draft }), lastingNote("draft", id));
  }

  /** The newer of what `list` and `show` have told. */
  readonly info: ReadonlySignal<Conversation | undefined> = computed(() => {
    const [listed, shown] = [this.listed.value, this.shown.value];
    return shown && shown.head >= (listed?.head ?? 0n) ? shown : listed;
  });

  readonly timeMs: ReadonlySignal<number> = computed(() =>
    Math.max(Number(this.last.value?.timeMs ?? 0), Number(this.listed.value?.newestMs ?? Date.now())),
  );

  get client(): Client {
    return this.chat.client;
  }

  get title(): string {
    return this.partner ? this.chat.people.label(this.partner) : this.info.value?.details?.title || this.id;
  }

  get isMuted(): boolean {
    const view = this.view.value;
    return !!view?.muted && (!view.mutedUntilMs || view.mutedUntilMs > Date.now());
  }

  get role(): Role {
    return this.info.value?.role ?? Role.UNSPECIFIED;
  }

  get timeline(): Timeline {
    this.#timeline ??= new Timeline(this.client, this.id, { hides: isOutOfList });
    return this.#timeline;
  }

  /** What is offered. The server decides. */
  may(what: Exclude<keyof Permissions, "slowModeS" | "public" | `$${string}`>): boolean {
    const isForAll = ["send", "react", "pin"].includes(what);
    const needed = this.shown.value?.permissions?.[what];
    return needed === undefined ? isForAll : this.role >= needed;
  }

  writing(thread = 0n): Writing {
    const writing = this.#writings.get(thread) ?? {
      draft: thread ? new Draft(undefined, lastingNote("draft", this.id, String(thread))) : this.draft,
      task: signal(undefined),
    };
    this.#writings.set(thread, writing);
    return writing;
  }

  /** Lets go of its messages. */
  release(): void {
    this.#timeline?.close();
    this.#timeline = undefined;
  }

  send(message: Message): void {
    this.client.send(this.id, message).catch((error) => {
      // A refusal stands at its message.
      if (!this.outcomes.refused.some(({ refusal }) => refusal?.message === error.message)) this.chat.report(error);
    });
  }

  markRead(seq: bigint): void {
    if (seq <= this.unread.read.value && !this.view.value?.unread) return;
    this.unread.readUpto(seq);
    this.client.read(this.id, seq);
  }

  readonly refresh: () => Promise<void> = coalesce(
    async () => {
      const conversation = this.id;
      const [shown, { participants }] = await Promise.all([
        this.client.show({ conversation }),
        this.client.listParticipants({ conversation, limit: PARTICIPANTS }),
      ]);
      this.shown.value = shown;
      this.participants.value = participants;
      this.onReceipts(participants);
    },
    (error) => this.chat.reportUnlessPassing(error),
  );

  /** Looks for the last message, unless the stream has brought it. */
  readonly preview: () => Promise<void> = coalesce(
    async () => {
      if (this.#previewed >= (this.listed.value?.head ?? 0n)) return;
      const few = await this.client.history({ conversation: this.id, limit: PREVIEW_EVENTS.first });
      const isEnough = !few.more || few.events.some(isMessage);
      const { events, head } = isEnough
        ? few
        : await this.client.history({ conversation: this.id, limit: PREVIEW_EVENTS.most });
      if (this.#streamed > head) {
        void this.preview();
        return;
      }
      this.last.value = events.findLast(isMessage);
      this.#previewed = head;
    },
    (error) => this.chat.reportUnlessPassing(error),
  );

  /** Large conversations tell no receipts by themselves. Asks for those of a message of the user. */
  async askReceipts(seq: bigint): Promise<void> {
    const { counts } = await this.client.countReceipts({ conversation: this.id, seqs: [seq] });
    // One of each count is the user.
    const upto = (count = 0): bigint => (count > 1 ? seq : 0n);
    this.onReceipts([{ user: "", delivered: upto(counts[0]?.delivered), read: upto(counts[0]?.read) }]);
  }

  onListed(listed: Conversation): void {
    this.listed.value = listed;
    this.unread.listed(listed);
  }

  onView(view: ConversationView | undefined): void {
    this.view.value = view;
    this.draft.told(view?.draft ?? "");
    const seq = this.last.value?.seq;
    if (!seq || !view || (seq > view.clearedSeq && !view.deleted.includes(seq))) return;
    [this.last.value, this.#previewed] = [undefined, 0n];
    void this.preview();
  }

  onEvent(event: Event): void {
    const { user } = this.chat;
    this.onStreamed(event.seq);
    if (isMessage(event)) {
      if (event.seq > this.#previewed) [this.last.value, this.#previewed] = [event, event.seq];
      if (event.sender !== user) this.unread.came(event.seq, mentions(event, user));
      this.#endTyping(event.sender);
      return;
    }
    if (event.relation === Relation.CLEARED && (this.last.value?.seq ?? 0n) < event.seq) this.last.value = undefined;
    if (this.last.value) this.last.value = relate(this.last.value, event, user);
    const changesShown =
      (!event.aboutSeq || OF_SHOWN.includes(event.relation)) && event.seq > (this.shown.value?.head ?? 0n);
    const changesTitle = event.details && event.seq > (this.listed.value?.head ?? event.seq);
    if ((changesShown && this.chat.current.value === this) || changesTitle) void this.refresh();
  }

  onStreamed(seq: bigint): void {
    this.#streamed = seq;
    this.outcomes.streamed(seq);
  }

  onReceipts(positions: Pick<ReceivedPosition, "user" | "delivered" | "read">[]): void {
    for (const { user, delivered, read } of positions) {
      const isOwn = user === this.chat.user;
      if (isOwn) this.unread.readUpto(read);
      if (!isOwn && delivered > this.marks.value.delivered) this.marks.value = { ...this.marks.value, delivered };
      if (!isOwn && read > this.marks.value.read) this.marks.value = { ...this.marks.value, read };
    }
  }

  onTyping(user: string): void {
    clearTimeout(this.#typists.get(user));
    this.#typists.set(
      user,
      setTimeout(() => this.#endTyping(user), TYPING_MS),
    );
    this.typing.value = [...this.#typists.keys()];
  }

  #endTyping(user: string): void {
    clearTimeout(this.#typists.get(user));
    if (this.#typists.delete(user)) this.typing.value = [...this.#typists.keys()];
  }
}
