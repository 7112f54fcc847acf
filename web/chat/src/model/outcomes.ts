// A conversation's sends that are not events, from the SDK's store. Refused ones outlive a reload, until the user sends them
// again or discards them.

import { fromBinary, toBinary } from "@bufbuild/protobuf";
import { base64Decode, base64Encode } from "@bufbuild/protobuf/wire";
import type { ReadonlySignal } from "@preact/signals";
import { type Outgoing, type OutgoingStore, type Send, SendSchema } from "@stentor/client";
import type { Note } from "./account.js";
import { mirror } from "./mirror.js";

export type Outcome = Outgoing;

export class Outcomes {
  readonly all: ReadonlySignal<readonly Outcome[]>;

  constructor(
    private readonly store: OutgoingStore,
    conversation: string,
    note: Note,
  ) {
    for (const kept of decode(note.read() ?? "[]")) store.add(kept);
    const sends = store.of(conversation);
    this.all = mirror(sends);
    sends.subscribe(() => note.write(encode(sends.getSnapshot().filter(({ refusal }) => refusal))));
  }

  get refused(): Outcome[] {
    return this.all.value.filter(({ refusal }) => refusal);
  }

  dismiss(send: Send): void {
    this.store.dismiss(send);
  }
}

function encode(refused: Outcome[]): string | undefined {
  const all = refused.map(({ send, refusal }) => ({ refusal, send: base64Encode(toBinary(SendSchema, send)) }));
  return all.length ? JSON.stringify(all) : undefined;
}

function decode(noted: string): Outcome[] {
  try {
    const all: { send: string; refusal: Outcome["refusal"] }[] = JSON.parse(noted);
    return all.map(({ send, refusal }) => ({ refusal, send: fromBinary(SendSchema, base64Decode(send)) }));
  } catch {
    return [];
  }
}
