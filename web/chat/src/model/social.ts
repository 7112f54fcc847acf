// The user's contacts, blocks, invitations and message requests, and whose card is open.

import { computed, type ReadonlySignal, signal } from "@preact/signals";
import { type Contact, ContactState, type InboxItem, type ReceivedInvitation } from "@stentor/client";
import type { Chat } from "./chat.js";
import { coalesce } from "./coalesce.js";
import { mirror } from "./mirror.js";
import { Pictures, pictures } from "./pictures.js";

/** Pages that are read of one list: enough for the 5,000 contacts that a user can have. */
const PAGES = 60;
/** Anybody can send invitations. Later ones appear as earlier ones are answered. */
const PAGES_OF_STRANGERS = 2;
const RETRY_MS = 5_000;

async function all<Page extends { next: string }>(
  read: (after: string) => Promise<Page>,
  most: number,
): Promise<Page[]> {
  const pages = [await read("")];
  for (let next = pages[0]?.next; next && pages.length < most; next = pages.at(-1)?.next) pages.push(await read(next));
  return pages;
}

export class Social {
  /** With the pending requests in both directions. */
  readonly contacts = signal<Contact[]>([]);
  readonly blocked = signal<string[]>([]);
  readonly invitations = signal<ReceivedInvitation[]>([]);
  readonly requests: ReadonlySignal<readonly InboxItem[]>;
  /** The user whose card is open. */
  readonly card = signal("");
  readonly #states = computed(() => new Map(this.contacts.value.map(({ user, state }) => [user, state])));
  readonly incoming: ReadonlySignal<string[]> = computed(() => this.usersIn(ContactState.INCOMING));

  constructor(private readonly chat: Chat) {
    const { client } = chat;
    let [contacts, invitations, wasOnline] = [-1n, -1n, false];
    const requests = mirror(chat.stores.inbox.list("requests"));
    this.requests = computed(() => requests.value.items);
    pictures.value = new Pictures(chat);
    client.on("contacts", ({ contactsVersion, invitationsVersion }) => {
      if (contactsVersion !== contacts) void this.#loadContacts();
      if (invitationsVersion !== invitations) void this.#loadInvitations();
      [contacts, invitations] = [contactsVersion, invitationsVersion];
    });
    client.on("status", ({ state }) => {
      if (state === "online" && !wasOnline) {
        // A tab that joins a shared connection gets no first notice.
        for (const load of [this.#loadContacts, this.#loadInvitations]) void load();
      }
      wasOnline = state === "online";
    });
  }

  stateOf(user: string): ContactState {
    return this.#states.value.get(user) ?? ContactState.UNSPECIFIED;
  }

  usersIn(state: ContactState): string[] {
    return this.contacts.value.filter((contact) => contact.state === state).map(({ user }) => user);
  }

  async addContact(user: string): Promise<void> {
    await this.chat.client.requestContact({ user });
    await this.#loadContacts();
  }

  async answerContact(user: string, decline: boolean): Promise<void> {
    await this.chat.client.answerContact({ user, decline });
    await this.#loadContacts();
  }

  async removeContact(user: string): Promise<void> {
    await this.chat.client.removeContact({ user });
    await this.#loadContacts();
  }

  async block(user: string, remove: boolean): Promise<void> {
    await this.chat.client.block({ user, remove });
    await Promise.all([this.loadBlocked(), this.#loadContacts()]);
  }

  async answerInvitation(conversation: string, decline: boolean): Promise<void> {
    try {
      await this.chat.client.answerInvitation({ conversation, decline });
      if (!decline) this.chat.open(conversation);
    } finally {
      await this.#loadInvitations();
    }
  }

  async answerRequest(conversation: string, decline: boolean): Promise<void> {
    await this.chat.client.answerMessageRequest({ conversation, decline });
    if (decline) this.chat.closeRoom(conversation);
  }

  /** Blocks send no notice, so a view that shows them calls this when it opens. */
  readonly loadBlocked: () => Promise<void> = this.#loader(async () => {
    const pages = await all((after) => this.chat.client.listBlocked({ after }), PAGES);
    this.blocked.value = pages.flatMap((page) => page.users);
  });

  readonly #loadContacts = this.#loader(async () => {
    const pages = await all((after) => this.chat.client.listContacts({ after }), PAGES);
    this.contacts.value = pages.flatMap((page) => page.contacts);
  });

  readonly #loadInvitations = this.#loader(async () => {
    const pages = await all((after) => this.chat.client.listInvitations({ after }), PAGES_OF_STRANGERS);
    this.invitations.value = pages.flatMap((page) => page.invitations);
  });

  /** Repeats after a passing failure. */
  #loader(read: () => Promise<void>): () => Promise<void> {
    const load = coalesce(read, (error) => {
      this.chat.reportUnlessPassing(error);
      if (Object(error).retryable && this.chat.client.status.state === "online") setTimeout(load, RETRY_MS);
    });
    return load;
  }
}
