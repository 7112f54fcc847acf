// Posts for a user's contacts that vanish after a day (docs/sdks/api/messages.md, "Posts"). Each author has a channel
// that conceals its subscribers. Must never publish in a channel that somebody else has created, nor show a post of
// somebody who is no contact.

import type { Client } from "./client.js";
import type { Message } from "./core.js";
import { StentorError } from "./error.js";
import { ContactState } from "./gen/stentor/v1/api_pb.js";
import {
  type Conversation,
  ConversationKind,
  type Event,
  EventKind,
  type Participant,
  Relation,
  Role,
} from "./gen/stentor/v1/event_pb.js";
import { max } from "./numbers.js";
import { PAGE, readEntries } from "./stores/inbox-source.js";
import { isMessage } from "./wire/record.js";

const PICTURE = "stentor:posts";
const FIELD = "stentor.post";
const DAY_MS = 24 * 60 * 60 * 1_000;
/** Per channel. */
const MAX_POSTS = 100;
const CREATE_PARTICIPANTS = 2_000;
const RETRY_MS = 5_000;
/** Conversations that may be channels of posts are collected for so long, and read together. */
const COLLECT_MS = 500;

type Fields = Exclude<Message, string>;

export interface Post {
  conversation: string;
  event: Event;
  isSeen: boolean;
}

export interface Author {
  user: string;
  /** The oldest first. */
  posts: readonly Post[];
  hasUnseen: boolean;
}

/** Lists of conversations, badges and notifications leave such a channel out. */
export function isPostsChannel(conversation: Conversation | undefined): boolean {
  return !!conversation?.concealSubscribers && conversation.details?.picture === PICTURE;
}

/** Whether a message is a post. */
export function isPost(event: Event): boolean {
  return isMessage(event) && !event.deleted && event.fields[FIELD] === "post";
}

/** Whether a direct message answers a post. */
export function isPostReply({ fields }: Pick<Event, "fields">): boolean {
  return fields[FIELD] === "reply";
}

interface Channel {
  events: Event[];
  read: bigint;
  /** The highest seq that was heard of. No page may be older. */
  head: bigint;
  /** The user has created it. */
  isOwn: boolean;
}

const endOf = ({ timeMs, vanishesMs }: Event): number => Math.min(Number(timeMs) + DAY_MS, Number(vanishesMs));

/** The posts of the user and of the user's contacts, as a store. */
export class Posts {
  #authors: readonly Author[] = [];
  #contacts = new Set<string>();
  readonly #channels = new Map<string, Channel>();
  /** Conversations that are known to be no channels of posts. */
  readonly #others = new Set<string>();
  /** Conversations that may be new channels of posts. */
  readonly #candidates = new Set<string>();
  #hasSearched = false;
  readonly #listeners = new Set<() => void>();
  readonly #waiting = new Set<string>();
  readonly #stops: (() => void)[];
  #last: Promise<unknown> = Promise.resolve();
  #vanishTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(private readonly client: Client) {
    let wasOnline = client.status.state === "online";
    this.#stops = [
      client.on("status", ({ state }) => {
        if (state === "online" && !wasOnline) this.#background("connection", () => this.#catchUp());
        if (state === "closed") this.close();
        wasOnline = state === "online";
      }),
      client.on("event", (event, conversation) => {
        if (event.kind === EventKind.CREATED || event.details) this.#others.delete(conversation);
        const matters = isMessage(event) || event.aboutSeq > 0n || event.relation === Relation.CLEARED;
        if (this.#channels.has(conversation) ? matters : isPost(event)) this.#check(conversation, event.seq);
        else if (event.kind === EventKind.CREATED || event.subject === this.#user) this.#consider(conversation);
      }),
      client.on("contacts", () => this.#background("contacts", () => this.#followContacts())),
      client.on("skipped", (conversation, head) =>
        this.#channels.has(conversation) ? this.#check(conversation, head) : this.#consider(conversation),
      ),
      client.on("ended", (conversation) => this.#channels.delete(conversation) && this.#changed()),
      client.on("read", (conversation, seq) => this.#readUpto(conversation, seq)),
      client.on("receipts", ({ conversation, positions }) => {
        for (const { user, read } of positions) if (user === this.#user) this.#readUpto(conversation, read);
      }),
    ];
    if (wasOnline) this.refresh();
  }

  /** The user first, then contacts with unseen posts, then the others; each by their newest post. */
  readonly getSnapshot = (): readonly Author[] => this.#authors;

  /** Returns a function that ends the subscription. */
  readonly subscribe = (listener: () => void): (() => void) => {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  };

  /** Searches for channels of posts, and reads all posts again. The store does so at its first connection. */
  refresh(): void {
    this.#background("all", () => this.#search());
  }

  /**
   * Publishes a post to the user's present contacts. A function gets the channel's id, to upload files there. The first post
   * creates the channel, which the policy `backendCreatesChannels` refuses with `ADMIN_ONLY`.
   */
  async publish(
    message: Message | ((conversation: string) => Promise<Fields>),
    lifetimeMs: number = DAY_MS,
  ): Promise<void> {
    const conversation = await this.#inTurn(() => this.#ownChannel());
    const content = typeof message === "function" ? await message(conversation) : message;
    const post = typeof content === "string" ? { text: content } : content;
    await this.#inTurn(async () => {
      await this.#loadContacts();
      const present = await this.#removeFormerContacts(conversation);
      for (const user of this.#contacts)
        if (!present.has(user)) await this.client.addParticipant({ conversation, user }).catch(unlessRefused);
    });
    const fields = { ...post.fields, [FIELD]: "post" };
    const vanishAfterMs = BigInt(Math.min(lifetimeMs, DAY_MS));
    const { seq } = await this.client.send(conversation, { ...post, fields, silent: true, vanishAfterMs });
    this.#check(conversation, seq);
  }

  /** Deletes a post of the user for everybody. */
  async remove({ conversation, event }: Post): Promise<void> {
    const { seq } = await this.client.delete({ conversation, seq: event.seq });
    await this.#inTurn(() => this.#loadPosts(conversation, seq));
  }

  /** Tells the author that the user has seen this post and the earlier ones. */
  markSeen({ conversation, event }: Post): void {
    this.client.read(conversation, event.seq);
    this.#readUpto(conversation, event.seq);
  }

  /** The contacts who have seen a post of the user. */
  async viewers({ conversation, event: { seq } }: Post): Promise<string[]> {
    const all = await this.#participants(conversation);
    return all
      .filter((one) => one.user !== this.#user && one.sinceSeq < seq && one.read >= seq)
      .map(({ user }) => user);
  }

  /** Answers in the direct conversation with the author, and returns its id. The answer does not quote the post, which vanishes. */
  async reply({ event }: Post, text: string): Promise<string> {
    const conversation = await this.client.direct(event.sender);
    await this.client.send(conversation, { text, fields: { [FIELD]: "reply" } });
    return conversation;
  }

  close(): void {
    for (const stop of this.#stops.splice(0)) stop();
    clearTimeout(this.#vanishTimer);
  }

  get #user(): string {
    return this.client.identity?.user ?? "";
  }

  #inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#last.then(work);
    this.#last = result.catch(() => {});
    return result;
  }

  /** Work that still waits is not queued twice. It is repeated after a retryable failure. */
  #background(name: string, work: () => Promise<void>): void {
    if (this.#waiting.has(name) || !this.#stops.length) return;
    this.#waiting.add(name);
    this.#inTurn(() => {
      this.#waiting.delete(name);
      return work();
    }).catch((error) => {
      if (error.retryable && this.client.status.state === "online")
        setTimeout(() => this.#background(name, work), RETRY_MS);
    });
  }

  #check(conversation: string, atLeastSeq: bigint): void {
    if (this.#others.has(conversation) || conversation.startsWith("direct/")) return;
    const known = this.#channels.get(conversation);
    if (known) known.head = max(known.head, atLeastSeq);
    this.#background(`channel ${conversation}`, async () => {
      if (!this.#channels.has(conversation) && !this.#others.has(conversation)) {
        await this.#adopt(await this.client.show({ conversation }));
        if (this.#channels.has(conversation)) await this.#loadContacts();
      }
      await this.#loadPosts(conversation, atLeastSeq);
    });
  }

  #consider(conversation: string): void {
    if (this.#others.has(conversation) || this.#channels.has(conversation) || conversation.startsWith("direct/"))
      return;
    if (!this.#candidates.size)
      setTimeout(() => this.#background("candidates", () => this.#readCandidates()), COLLECT_MS);
    this.#candidates.add(conversation);
  }

  async #readCandidates(): Promise<void> {
    while (this.#candidates.size) {
      const ids = [...this.#candidates].slice(0, PAGE);
      const found = await this.#entries(ids);
      if (found.some(isPostsChannel)) await this.#loadAmong(found);
      else for (const { conversation } of found) this.#others.add(conversation);
      for (const id of ids) this.#candidates.delete(id);
    }
  }

  /** After the first connection, the stream reports new channels. */
  async #catchUp(): Promise<void> {
    if (this.#hasSearched) await this.#loadAmong(await this.#entries([...this.#channels.keys()]));
    else await this.#search();
    await this.#readCandidates();
  }

  /** A channel is archived once a client of the user has seen it. Until then it is in the inbox, at the time of joining. */
  async #search(): Promise<void> {
    // In this order, one that another device archives meanwhile is not missed.
    const { entries } = await this.client.inbox({ limit: PAGE });
    await this.#loadAmong([...entries.flatMap(({ conversation }) => conversation ?? []), ...(await this.#list(true))]);
    this.#hasSearched = true;
  }

  async #entries(ids: string[]): Promise<Conversation[]> {
    const found: Conversation[] = [];
    for (let at = 0; at < ids.length; at += PAGE)
      for (const { conversation } of await readEntries(this.client.inbox, ids.slice(at, at + PAGE)))
        if (conversation) found.push(conversation);
    return found;
  }

  async #list(archived?: boolean): Promise<Conversation[]> {
    const listed: Conversation[] = [];
    let after = "";
    do {
      const page = await this.client.list({ after, archived });
      listed.push(...page.conversations);
      after = page.next;
    } while (after);
    return listed;
  }

  async #loadAmong(listed: Conversation[]): Promise<void> {
    for (const conversation of listed) await this.#adopt(conversation);
    await this.#followContacts();
    for (const { conversation, newestMs, head } of listed)
      if (newestMs > Date.now() - DAY_MS) await this.#loadPosts(conversation, head);
  }

  async #adopt(found: Conversation): Promise<void> {
    const { conversation, role, read, view } = found;
    if (!isPostsChannel(found)) {
      this.#others.add(conversation);
      return;
    }
    if (this.#channels.has(conversation)) return this.#readUpto(conversation, read);
    // A role proves nothing: whoever creates a channel can make the user an owner of it.
    const first = role === Role.OWNER ? await this.client.history({ conversation, seqs: [1n] }) : undefined;
    const isOwn = !!first?.events.some(({ kind, sender }) => kind === EventKind.CREATED && sender === this.#user);
    this.#channels.set(conversation, { events: [], read, head: found.head, isOwn });
    // For the inbox and the unread total of clients that do not know posts.
    if (!view?.archived || !view.muted)
      this.client.setView({ conversation, archived: true, muted: true }).catch(() => {});
  }

  async #loadPosts(conversation: string, atLeastSeq: bigint): Promise<void> {
    const channel = this.#channels.get(conversation);
    if (!channel) return;
    channel.head = max(channel.head, atLeastSeq);
    const request = {
      conversation,
      atLeastSeq: channel.head,
      messagesOnly: true,
      withDeleted: false,
      limit: MAX_POSTS,
    };
    const page = await this.client.history(request).catch(unlessRefused);
    channel.events = page?.events.filter(isPost) ?? [];
    this.#changed();
  }

  async #loadContacts(): Promise<void> {
    const contacts = new Set<string>();
    let after = "";
    do {
      const page = await this.client.listContacts({ state: ContactState.CONTACT, after });
      for (const { user } of page.contacts) contacts.add(user);
      after = page.next;
    } while (after);
    this.#contacts = contacts;
    this.#changed();
  }

  async #followContacts(): Promise<void> {
    if (!this.#channels.size) return;
    await this.#loadContacts();
    for (const [conversation, { isOwn }] of this.#channels) if (isOwn) await this.#removeFormerContacts(conversation);
  }

  /** Returns the participants from before. */
  async #removeFormerContacts(conversation: string): Promise<Set<string>> {
    const present = new Set((await this.#participants(conversation)).map(({ user }) => user));
    for (const user of present) {
      if (user === this.#user || this.#contacts.has(user)) continue;
      await this.client.removeParticipant({ conversation, user }).catch((error) => {
        if (error.reason !== "NOT_A_PARTICIPANT") throw error;
      });
    }
    return present;
  }

  async #participants(conversation: string): Promise<Participant[]> {
    const all: Participant[] = [];
    let after = "";
    do {
      const page = await this.client.listParticipants({ conversation, after });
      all.push(...page.participants);
      after = page.next;
    } while (after);
    return all;
  }

  /** Two devices can create one each. Both then use the same, and viewers read both. */
  async #ownChannel(): Promise<string> {
    const own = (): string | undefined =>
      [...this.#channels.keys()].sort().find((conversation) => this.#channels.get(conversation)?.isOwn);
    if (!own()) await this.#loadAmong(await this.#list());
    const known = own();
    if (known) return known;
    await this.#loadContacts();
    const { conversation } = await this.client.create({
      kind: ConversationKind.CHANNEL,
      concealSubscribers: true,
      participants: [...this.#contacts].slice(0, CREATE_PARTICIPANTS),
      details: { title: "Posts", picture: PICTURE, vanishAfterMs: BigInt(DAY_MS) },
      permissions: { react: Role.OWNER },
    });
    await this.#adopt(await this.client.show({ conversation, linearizable: true }));
    return conversation;
  }

  #readUpto(conversation: string, seq: bigint): void {
    const channel = this.#channels.get(conversation);
    if (!channel || channel.read >= seq) return;
    channel.read = max(channel.read, seq);
    this.#changed();
  }

  #changed(): void {
    const [now, user, byAuthor] = [Date.now(), this.#user, new Map<string, Post[]>()];
    let nextMs = Infinity;
    for (const [conversation, { events, read }] of this.#channels) {
      for (const event of events) {
        const { sender } = event;
        if (endOf(event) <= now || (sender !== user && !this.#contacts.has(sender))) continue;
        nextMs = Math.min(nextMs, endOf(event));
        const post = { conversation, event, isSeen: sender === user || event.seq <= read };
        byAuthor.set(sender, [...(byAuthor.get(sender) ?? []), post]);
      }
    }
    const authors = [...byAuthor].map(([user, posts]) => ({
      user,
      posts: posts.sort((a, b) => Number(a.event.timeMs - b.event.timeMs)),
      hasUnseen: posts.some(({ isSeen }) => !isSeen),
    }));
    const rank = (author: Author): number => (author.user === user ? 0 : author.hasUnseen ? 1 : 2);
    const newest = ({ posts }: Author): number => Number(posts.at(-1)?.event.timeMs);
    this.#authors = authors.sort((a, b) => rank(a) - rank(b) || newest(b) - newest(a));
    clearTimeout(this.#vanishTimer);
    if (authors.length && this.#stops.length)
      this.#vanishTimer = setTimeout(() => this.#changed(), Math.min(nextMs - now, DAY_MS));
    for (const listener of [...this.#listeners]) listener();
  }
}

/** Passes over a final refusal, as of a user who has just blocked the author. */
function unlessRefused(error: unknown): undefined {
  if (!(error instanceof StentorError) || error.retryable) throw error;
}
