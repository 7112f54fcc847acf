// One conversation as this page knows it: what the SDK's stores have of it, as signals, and what the user is writing there.

import { computed, type ReadonlySignal, type Signal, signal } from "@preact/signals";
import {
  type Client,
  type Conversation,
  type Event,
  type InboxItem,
  inThread,
  isMessage,
  type Message,
  type Participant,
  type Permissions,
  type Position,
  partnerOf,
  Relation,
  Role,
  type Send,
  type StentorError,
  type Timeline,
  type Upload,
  withChanges,
} from "@stentor/client";
import { isCallDetail } from "../text/calls.js";
import { mediaOf } from "./attachments.js";
import { RoomBots } from "./bots.js";
import type { Chat } from "./chat.js";
import { coalesce } from "./coalesce.js";
import { trimmed } from "./compose.js";
import { Draft } from "./draft.js";
import { lastingNote } from "./lasting.js";
import { follow, mirror } from "./mirror.js";
import { Outcomes } from "./outcomes.js";
import { Scheduled } from "./scheduled.js";
import { hasVanished } from "./threads.js";
import { Waiting } from "./waiting.js";

export { mentions } from "@stentor/client";

const PARTICIPANTS = 500;
/** Relations that change what `show` tells. */
const OF_SHOWN = [Relation.PINNED, Relation.UNPINNED, Relation.DELETED];

/** What a composer does instead of sending a plain message. An edit has a text of its own. */
export type Task = { kind: "reply"; event: Event } | { kind: "edit"; event: Event; draft: Draft };

/** What is being written in a conversation or a thread. It stays while the user is elsewhere. */
export interface Writing {
  draft: Draft;
  task: Signal<Task | undefined>;
}

export class Room {
  /** Undefined while no loaded page of the inbox has it. */
  readonly item: Signal<InboxItem | undefined>;
  readonly listed = computed(() => this.item.value?.conversation);
  /** With description, pins and permissions; only of rooms that were opened. */
  readonly shown = signal<Conversation | undefined>(undefined);
  readonly view = computed(() => this.listed.value?.view);
  readonly last = computed(() => this.item.value?.lastMessage);
  readonly timeMs = computed(() => this.item.value?.activityMs ?? 0);
  readonly unread = {
    count: computed(() => this.item.value?.unread ?? 0),
    hasMention: computed(() => !!this.listed.value?.mentions.length),
    read: computed(() => this.listed.value?.read ?? 0n),
  };
  /** The first ones by name. */
  readonly participants = signal<Participant[]>([]);
  /** How far any other participant has come; only of rooms that were opened. */
  readonly marks = signal<Position>({ delivered: 0n, read: 0n });
  readonly typing: ReadonlySignal<readonly string[]>;
  readonly outcomes: Outcomes;
  readonly draft: Draft;
  readonly scheduled: Scheduled = new Scheduled(this);
  readonly bots: RoomBots = new RoomBots(this);
  readonly waiting: Waiting = new Waiting(this);
  /** The other user of a direct conversation. */
  readonly partner: string | undefined;
  readonly #writings = new Map<bigint, Writing>();
  /** End the subscriptions that keep its messages, its receipts and its entry loaded. */
  #holds: (() => void)[] = [];
  readonly #hides = (event: Event): boolean => hasVanished(event) || isCallDetail(event, !!this.partner);

  constructor(
    readonly chat: Chat,
    readonly id: string,
  ) {
    const { inbox, typing, outgoing } = chat.stores;
    this.partner = partnerOf(id, chat.user);
    this.item = signal(undefined);
    this.typing = mirror(typing.of(id));
    this.outcomes = new Outcomes(outgoing, id);
    this.draft = new Draft((draft) => chat.client.setView({ conversation: id, draft }), lastingNote("draft", id));
    this.onItem(inbox.get(id));
  }

  /** What `show` has told, unless the inbox may know better. */
  readonly info: ReadonlySignal<Conversation | undefined> = computed(() => {
    const [listed, shown] = [this.listed.value, this.shown.value];
    if (!shown || !listed) return shown ?? listed;
    // Only the open room is refreshed by its events.
    if (shown.head < listed.head && this.chat.current.value !== this) return listed;
    return shown.requestPending && !listed.requestPending ? listed : shown;
  });

  get client(): Client {
    return this.chat.client;
  }

  get title(): string {
    return this.partner ? this.chat.people.label(this.partner) : this.info.value?.details?.title || this.id;
  }

  get isMuted(): boolean {
    return !!this.view.value?.muted;
  }

  get isEncrypted(): boolean {
    return !!(this.listed.value?.encrypted || this.shown.value?.encrypted);
  }

  get role(): Role {
    return this.info.value?.role ?? Role.UNSPECIFIED;
  }

  get timeline(): Timeline {
    const { stores } = this.chat;
    const messages = stores.messages(this.id, { hides: this.#hides, withoutThreadReplies: true, shortenRuns: true });
    const keep = (): void => {};
    if (!this.#holds.length)
      this.#holds = [
        messages.subscribe(keep),
        stores.inbox.of(this.id).subscribe(keep),
        follow<Position>(stores.receipts.of(this.id), this.marks),
      ];
    return messages.timeline as Timeline;
  }

  /** What is offered. The server decides. */
  may(what: Exclude<keyof Permissions, "slowModeS" | "public" | `live${string}` | `$${string}`>): boolean {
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
    for (const stop of this.#holds.splice(0)) stop();
  }

  /** Sends behind the messages that wait for small files. */
  send(message: Message): void {
    mediaOf(this.chat).sendInOrder(this, message);
  }

  /** Resolves when the send has its result. */
  async sendNow(message: Message, attachments?: Upload[]): Promise<void> {
    if (this.isEncrypted) this.chat.encryption.persist();
    const { client, chat, outcomes } = this;
    let isPending = false;
    const sending = client.send(this.id, message, attachments).catch((error) => {
      if (error.reason === "CANCELLED") return;
      // A refusal stands at its message.
      if (!isPending && !chat.isSignedOut.value)
        outcomes.add(message, { reason: error.reason, message: error.message, maybeDone: false });
      else if (!outcomes.refused.some(({ refusal }) => refusal?.message === error.message)) chat.report(error);
    });
    // A send that the client does not take has rejected by then.
    queueMicrotask(() => (isPending = true));
    await sending;
  }

  /** Drops a refused message with its stored files. */
  discard(send: Send): void {
    this.outcomes.dismiss(send);
    this.client.cancelSend(send);
  }

  /** A message with the user's queued changes. */
  changed(event: Event): Event {
    return withChanges(event, this.chat.stores.outgoing.changes(this.id).getSnapshot(), this.chat.user);
  }

  /** Queues a reaction or its removal. The chat reports a refusal. */
  react(seq: bigint, reaction: string, remove: boolean): void {
    this.chat.stores.outgoing.react({ conversation: this.id, seq, reaction, remove }).catch(() => {});
  }

  /** Turns the drafts into refused messages, as the user is no longer in the conversation. */
  refuseDrafts({ reason, message }: Pick<StentorError, "reason" | "message">): void {
    this.writing();
    for (const [replyTo, { draft }] of this.#writings) {
      const text = trimmed(draft.text.value);
      if (!text) continue;
      // All tabs make the same id, and so keep one copy.
      const clientId = `draft-${replyTo}-${text.length}`;
      const fields = replyTo ? inThread(replyTo, { text }) : { text };
      this.outcomes.add({ ...fields, clientId }, { reason, message, maybeDone: false });
      draft.write("");
    }
  }

  markRead(seq: bigint): void {
    this.client.read(this.id, seq);
  }

  readonly refresh: () => Promise<void> = coalesce(
    async () => {
      const conversation = this.id;
      // A channel can conceal its participants.
      const concealed = (error: StentorError): { participants: Participant[] } => {
        if (error.reason !== "PERMISSION_DENIED") throw error;
        return { participants: [] };
      };
      const [shown, { participants }] = await Promise.all([
        this.client.show({ conversation }),
        this.client.listParticipants({ conversation, limit: PARTICIPANTS }).catch(concealed),
      ]);
      this.shown.value = shown;
      this.participants.value = participants;
    },
    (error) => this.chat.reportUnlessPassing(error),
  );

  /** Large conversations tell no receipts by themselves. Asks for those of a message of the user. */
  askReceipts(seq: bigint): Promise<void> {
    return this.chat.stores.receipts.check(this.id, seq);
  }

  onItem(item: InboxItem | undefined): void {
    const before = this.item.peek();
    this.item.value = item;
    const draft = item?.conversation.view?.draft ?? "";
    if (item && (!before || draft !== (before.conversation.view?.draft ?? ""))) this.draft.told(draft);
  }

  onEvent(event: Event): void {
    this.bots.onEvent(event);
    if (event.relation === Relation.COMMIT && this.isEncrypted) return;
    const changesShown = !isMessage(event) && !event.call && (!event.aboutSeq || OF_SHOWN.includes(event.relation));
    const isNeeded = this.chat.current.value === this || (event.details && this.shown.value);
    if (changesShown && isNeeded && event.seq > (this.shown.value?.head ?? 0n)) void this.refresh();
  }
}
