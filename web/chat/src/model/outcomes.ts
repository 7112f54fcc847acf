// A conversation's sends that are not events, from the SDK's store. Refused ones stay in all tabs, until the user sends them
// again, discards them or signs out. Each has a note of its own, so that tabs never overwrite each other's.

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { base64Decode, base64Encode } from "@bufbuild/protobuf/wire";
import type { ReadonlySignal } from "@preact/signals";
import {
  changeOf,
  EventKind,
  type Message,
  type Outgoing,
  type OutgoingStore,
  type Send,
  SendSchema,
} from "@stentor/client";
import { lastingNote } from "./lasting.js";
import { mirror } from "./mirror.js";

export type Outcome = Outgoing;
type Refusal = NonNullable<Outcome["refusal"]>;

/** The first name of the notes. The conversation and the client id follow. */
export const REFUSED = "refused";

/** What a send shows. A refused edit shows as a message with its new text. */
export function shownAs(send: Send): Send {
  const change = changeOf(send);
  if (change?.type !== "edit") return send;
  const { text, entities } = change.request;
  return { ...send, kind: EventKind.MESSAGE, contentType: "", body: new Uint8Array(), text, entities };
}

export class Outcomes {
  readonly all: ReadonlySignal<readonly Outcome[]>;

  constructor(
    private readonly store: OutgoingStore,
    private readonly conversation: string,
  ) {
    this.all = mirror(store.of(conversation));
  }

  get refused(): Outcome[] {
    return this.all.value.filter(({ refusal }) => refusal);
  }

  /** Stores a refusal as the SDK's store has it, with the text of a queued edit. Another tab's note of it may have come first. */
  keep(refused: Send, { reason, message, maybeDone }: Refusal): void {
    const copies = this.#copies(refused.clientId);
    const send = copies.pop() ?? refused;
    for (const copy of copies) if (copy !== send) this.store.dismiss(copy);
    const noted = { refusal: { reason, message, maybeDone }, send: base64Encode(toBinary(SendSchema, send)) };
    lastingNote(REFUSED, this.conversation, send.clientId).write(JSON.stringify(noted));
  }

  /** Keeps a message that never became a pending send. */
  add(message: Message, refusal: Refusal): void {
    const fields = typeof message === "string" ? { text: message } : message;
    const send = create(SendSchema, { ...fields, conversation: this.conversation });
    send.clientId ||= crypto.randomUUID();
    send.sentAtMs ||= BigInt(Date.now());
    this.store.add({ send, refusal });
    this.keep(send, refusal);
  }

  /** Follows a note that this tab has not written. */
  restore(clientId: string): void {
    const noted = decode(lastingNote(REFUSED, this.conversation, clientId).read());
    const copies = this.#copies(clientId);
    if (!noted) for (const copy of copies) this.store.dismiss(copy);
    else if (!copies.length) this.store.add(noted);
  }

  dismiss(send: Send): void {
    this.store.dismiss(send);
    lastingNote(REFUSED, this.conversation, send.clientId).write(undefined);
  }

  #copies(clientId: string): Send[] {
    const all = this.store.of(this.conversation).getSnapshot();
    return all.filter(({ send, refusal }) => refusal && send.clientId === clientId).map(({ send }) => send);
  }
}

function decode(noted: string | undefined): Outcome | undefined {
  try {
    const { send, refusal }: { send: string; refusal: Refusal } = JSON.parse(noted ?? "");
    return { refusal, send: fromBinary(SendSchema, base64Decode(send)) };
  } catch {
    return undefined;
  }
}
