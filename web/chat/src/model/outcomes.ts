// Sends with an answer that are still shown as sends: accepted ones until their events come, and refused ones until the user
// sends them again or discards them. Those outlive a reload.

import { fromBinary, toBinary } from "@bufbuild/protobuf";
import { base64Decode, base64Encode } from "@bufbuild/protobuf/wire";
import { type Signal, signal } from "@preact/signals";
import { type Send, SendSchema, type Sent, StentorError } from "@stentor/client";
import type { Note } from "./account.js";

export interface Outcome {
  send: Send;
  seq?: bigint;
  refusal?: { message: string; maybeDone: boolean };
}

export class Outcomes {
  readonly all: Signal<Outcome[]>;
  /** The last seq of the stream. */
  #streamed = 0n;

  constructor(private readonly note: Note) {
    this.all = signal(decode(note.read() ?? "[]"));
  }

  get refused(): Outcome[] {
    return this.all.value.filter(({ refusal }) => refusal);
  }

  answered(send: Send, answer: Sent | StentorError): void {
    if (answer instanceof StentorError)
      this.#set([...this.all.value, { send, refusal: { message: answer.message, maybeDone: answer.maybeDone } }]);
    else if (!answer.repeat && answer.seq > this.#streamed) this.#set([...this.all.value, { send, seq: answer.seq }]);
  }

  streamed(upto: bigint): void {
    this.#streamed = upto;
    if (this.all.value.some(({ seq }) => seq)) this.#set(this.all.value.filter(({ seq }) => !seq || seq > upto));
  }

  dismiss(send: Send): void {
    this.#set(this.all.value.filter((other) => other.send !== send));
  }

  #set(all: Outcome[]): void {
    this.all.value = all;
    const refused = this.refused.map(({ send, refusal }) => ({
      refusal,
      send: base64Encode(toBinary(SendSchema, send)),
    }));
    this.note.write(refused.length ? JSON.stringify(refused) : undefined);
  }
}

function decode(noted: string): Outcome[] {
  try {
    const all: { send: string; refusal: Outcome["refusal"] }[] = JSON.parse(noted);
    return all.map(({ send, refusal }) => ({ refusal, send: fromBinary(SendSchema, base64Decode(send)) }));
  } catch {
    return [];
  }
}
