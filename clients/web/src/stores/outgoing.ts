// The device's sends and changes that are not events yet: pending, accepted but not streamed, or refused.

import type { Client } from "../client.js";
import { StentorError } from "../error.js";
import type { Send, Sent } from "../gen/stentor/v1/client_pb.js";
import type { Event } from "../gen/stentor/v1/event_pb.js";
import { type Change, type ChangeFields, changeOf, messageOfChange } from "../outbox/changes.js";
import { Cell, Lazy, type ReadableStore, stable } from "./store.js";

export interface Outgoing {
  readonly send: Send;
  /** Set once it is accepted. */
  readonly seq?: bigint;
  /** Set if it was refused. With `maybeDone` it may have been sent nevertheless. */
  readonly refusal?: { readonly reason?: string; readonly message: string; readonly maybeDone: boolean };
}

/** Those that are not among the events. The event of a send can arrive before its response. */
export function notAmong(outgoing: readonly Outgoing[], events: readonly Event[], user: string): Outgoing[] {
  if (!outgoing.length) return [];
  const arrived = new Set(events.filter(({ sender }) => sender === user).map(({ clientId }) => clientId));
  return outgoing.filter(({ send }) => !arrived.has(send.clientId));
}

/** The seqs of so many accepted messages are kept, for edits that were begun while they were pending. */
const MAX_SEQS = 100;

export class OutgoingStore {
  readonly #cells = new Lazy(() => new Cell<readonly Outgoing[]>([]));
  readonly #changes = new Lazy(() => new Cell<readonly Change[]>([]));
  readonly #decoded = new WeakMap<Send, Change | undefined>();
  readonly #answered = new Map<string, Outgoing[]>();
  #pending = new Map<string, Outgoing[]>();
  readonly #wrapped = new WeakMap<Send, Outgoing>();
  /** By conversation and client id. */
  readonly #seqs = new Map<string, bigint>();
  readonly #edited = new WeakMap<Outgoing, { edit: Change; shown: Outgoing }>();
  /** The last seq of each stream. */
  readonly #streamed = new Map<string, bigint>();

  constructor(private readonly client: Client) {
    client.on("pending", () => this.#readPending());
    client.on("event", ({ seq }, conversation) => this.#advance(conversation, seq));
    client.on("skipped", (conversation, head) => this.#advance(conversation, head));
    client.on("answered", (send, answer) => {
      if (answer instanceof StentorError) {
        const { reason, message, maybeDone } = answer;
        if (changeOf(send) || reason === "CANCELLED") return;
        // Its queued edits are cancelled next.
        const edited = this.#withEdit({ send }, this.changes(send.conversation).getSnapshot());
        this.add({ ...edited, refusal: { reason, message, maybeDone } });
        return;
      }
      const [oldest = ""] = this.#seqs.set(`${send.conversation} ${send.clientId}`, answer.seq).keys();
      if (this.#seqs.size > MAX_SEQS) this.#seqs.delete(oldest);
      if (!answer.repeat && answer.seq > (this.#streamed.get(send.conversation) ?? 0n))
        this.add({ send, seq: answer.seq });
    });
    this.#readPending();
  }

  /** The sends of a conversation, in their order. A refused one stays until it is dismissed. */
  of(conversation: string): ReadableStore<readonly Outgoing[]> {
    return this.#cells.of(conversation);
  }

  /** The queued changes of a conversation, in their order. A refused one leaves at once. */
  changes(conversation: string): ReadableStore<readonly Change[]> {
    return this.#changes.of(conversation);
  }

  /**
   * These three queue the client's call of the same name like a send, and work unbound. They need the option `outbox`.
   * `edit` takes a `pending` message instead of a `seq`.
   */
  readonly edit = (request: ChangeFields<"edit">, pending?: Pick<Send, "clientId">): Promise<Sent> => {
    const seq = pending && this.#seqs.get(`${request.conversation} ${pending.clientId}`);
    return seq ? this.#queue("edit", { ...request, seq }) : this.#queue("edit", request, pending?.clientId);
  };
  readonly delete = (request: ChangeFields<"delete">): Promise<Sent> => this.#queue("delete", request);
  readonly react = (request: ChangeFields<"react">): Promise<Sent> => this.#queue("react", request);

  /** Adds a send with its response, such as a refused one that the application has kept over a reload. It can be a refused change. */
  add(outgoing: Outgoing): void {
    const { conversation } = outgoing.send;
    this.#answered.set(conversation, [...(this.#answered.get(conversation) ?? []), outgoing]);
    this.#publish(conversation);
  }

  dismiss(send: Send): void {
    this.#keep(send.conversation, (other) => other.send !== send);
  }

  async #queue<Type extends Change["type"]>(type: Type, request: ChangeFields<Type>, pending?: string): Promise<Sent> {
    this.client.requireOutbox();
    return this.client.send(request.conversation ?? "", messageOfChange(type, request, pending));
  }

  #changeOf(send: Send): Change | undefined {
    if (!this.#decoded.has(send)) this.#decoded.set(send, changeOf(send));
    return this.#decoded.get(send);
  }

  #advance(conversation: string, upto: bigint): void {
    this.#streamed.set(conversation, upto);
    this.#keep(conversation, ({ seq }) => !seq || seq > upto);
  }

  #keep(conversation: string, isKept: (outgoing: Outgoing) => boolean): void {
    const kept = this.#answered.get(conversation)?.filter(isKept);
    if (!kept) return;
    if (kept.length) this.#answered.set(conversation, kept);
    else this.#answered.delete(conversation);
    this.#publish(conversation);
  }

  #readPending(): void {
    const [before, pending] = [this.#pending, new Lazy((): Outgoing[] => [])];
    for (const send of this.client.pending) {
      const outgoing = this.#wrapped.get(send) ?? { send };
      this.#wrapped.set(send, outgoing);
      pending.of(send.conversation).push(outgoing);
    }
    this.#pending = pending;
    for (const conversation of new Set([...before.keys(), ...pending.keys()])) this.#publish(conversation);
  }

  #publish(conversation: string): void {
    const answered = this.#answered.get(conversation) ?? [];
    const sends = new Set(answered.map(({ send }) => send));
    const pending = this.#pending.get(conversation)?.filter(({ send }) => !sends.has(send)) ?? [];
    const all = [...answered, ...pending];
    const queued = all.flatMap(({ send, refusal }) => (!refusal && this.#changeOf(send)) || []);
    const messages = all.filter(({ send, refusal }) => refusal || !this.#changeOf(send));
    const shown = messages.map((outgoing) => this.#withEdit(outgoing, queued));
    const [cell, changes] = [this.#cells.of(conversation), this.#changes.of(conversation)];
    cell.set(stable(cell.getSnapshot(), shown));
    changes.set(stable(changes.getSnapshot(), queued));
  }

  /** A refused send stays as it is, since its identity dismisses it. */
  #withEdit(outgoing: Outgoing, changes: readonly Change[]): Outgoing {
    const { send, refusal } = outgoing;
    const edit = changes.filter((change) => change.type === "edit" && change.pending === send.clientId).at(-1);
    if (refusal || edit?.type !== "edit") return outgoing;
    const last = this.#edited.get(outgoing);
    if (last?.edit === edit) return last.shown;
    const { text, body, contentType, entities, fields } = edit.request;
    const shown = { ...outgoing, send: { ...send, text, body, contentType, entities, fields } };
    this.#edited.set(outgoing, { edit, shown });
    return shown;
  }
}
