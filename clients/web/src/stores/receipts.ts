// How far the other participants have received and read each conversation.

import type { Client } from "../client.js";
import { max } from "../numbers.js";
import { Cell, Lazy, type ReadableStore } from "./store.js";

/** The participants whose positions are loaded. */
const PARTICIPANTS = 500;

export interface Position {
  readonly delivered: bigint;
  readonly read: bigint;
}

/** The highest positions of any other participant, and those of each. */
export interface Receipts extends Position {
  readonly users: ReadonlyMap<string, Position>;
}

const NONE: Receipts = { delivered: 0n, read: 0n, users: new Map() };

function raised(before: Position, { delivered, read }: Position): Position {
  if (delivered <= before.delivered && read <= before.read) return before;
  return { delivered: max(before.delivered, delivered), read: max(before.read, read) };
}

export class ReceiptStore {
  readonly #cells: Lazy<Cell<Receipts>> = new Lazy((id) => new Cell(NONE, () => this.#load(id)));

  constructor(private readonly client: Client) {
    client.on("receipts", ({ conversation, positions }) => this.#raise(conversation, positions));
    client.on("ended", (conversation) => this.#cells.get(conversation)?.set(NONE));
    // Receipts are not replayed after a reconnect.
    client.on("status", (status) => {
      if (status.state !== "online" || !(status.upToDate || status.delayed)) return;
      for (const [conversation, cell] of this.#cells) if (cell.isActive) this.#load(conversation);
    });
  }

  /** Live in conversations of up to 100 participants. In larger ones, call `check`. */
  of(conversation: string): ReadableStore<Receipts> {
    return this.#cells.of(conversation);
  }

  /** Asks whether anybody else has received and read a message of the user. */
  async check(conversation: string, seq: bigint): Promise<void> {
    const [counted] = (await this.client.countReceipts({ conversation, seqs: [seq] })).counts;
    // One of each count is the user.
    const upto = (count = 0): bigint => (count > 1 ? seq : 0n);
    this.#raise(conversation, [{ user: "", delivered: upto(counted?.delivered), read: upto(counted?.read) }]);
  }

  #load(conversation: string): void {
    this.client.listParticipants({ conversation, limit: PARTICIPANTS }).then(
      ({ participants }) => this.#raise(conversation, participants),
      // The next connection loads them again.
      () => {},
    );
  }

  #raise(conversation: string, positions: (Position & { user: string })[]): void {
    const cell = this.#cells.get(conversation);
    if (!cell) return;
    const before = cell.getSnapshot();
    let highest: Position = before;
    let users: Map<string, Position> | undefined;
    for (const position of positions.filter(({ user }) => user !== this.client.identity?.user)) {
      highest = raised(highest, position);
      const known = (users ?? before.users).get(position.user) ?? NONE;
      const now = raised(known, position);
      if (now === known || !position.user) continue;
      users ??= new Map(before.users);
      users.set(position.user, now);
    }
    if (users || highest !== before) cell.set({ ...highest, users: users ?? before.users });
  }
}
