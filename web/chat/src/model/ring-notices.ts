// The system's notifications about calls while the chat is open: the ring of a tab that the user does not look at, the
// buttons of a ring, and a missed call. A push about the same call replaces them without a second alert.

import { effect, untracked } from "@preact/signals";
import { CallStep, type Event } from "@stentor/client";
import { Calls } from "@stentor/client/api";
import type { IncomingCall } from "@stentor/client/calls";
import { t } from "../texts/index.js";
import { sound } from "./account.js";
import { isAttended } from "./attention.js";
import type { Chat } from "./chat.js";
import { present, presentRing, type Ring, type Subject, type WorkerMessage, withdrawRing } from "./notice.js";
import { callerOf, mayRing } from "./ringing.js";
import { canChime } from "./sound.js";
import { existingWorker, isNotifying, startWorker } from "./worker.js";

const ignore = (): void => {};

export class RingNotices {
  /** By conversation: the calls that ring now. */
  #ringing = new Map<string, IncomingCall>();
  /** By conversation: the call that this page has notified of, until the user acts on it. */
  readonly #shown = new Map<string, IncomingCall>();

  constructor(
    readonly chat: Chat,
    readonly onMissed: (subject: Subject) => void,
  ) {
    effect(() => {
      const [incoming, isSeen] = [chat.calls.incoming.value, isAttended.value];
      untracked(() => this.#follow(incoming, isSeen));
    });
    chat.client.on("event", (event, conversation) => this.#onEvent(event, conversation).catch(ignore));
  }

  /** A push can arrive after this page has answered. A page that the user looks at rings by itself. */
  async closeUnlessRinging(ring: Ring): Promise<void> {
    if (ring.user !== this.chat.user) return;
    const { call } = await this.chat.client.call(Calls.method.get, { conversation: ring.conversation });
    const rings = Number(call?.call) === ring.call && !!call?.ringsForMs;
    if (!rings || isAttended.value) await withdrawRing(await existingWorker(), ring);
  }

  onButton({ conversation, call, action }: NonNullable<WorkerMessage["call"]>): void {
    const { calls } = this.chat;
    if (action === "answer") void calls.answer(conversation, BigInt(call));
    else calls.decline({ conversation, call: BigInt(call) });
  }

  #follow(incoming: readonly IncomingCall[], isSeen: boolean): void {
    const before = this.#ringing;
    this.#ringing = new Map(incoming.map((one) => [one.conversation, one]));
    for (const old of before.values()) {
      if (!isSeen && this.#rings(old)) continue;
      existingWorker()
        .then((registration) => withdrawRing(registration, this.#ringOf(old)))
        .catch(ignore);
    }
    if (isSeen || !isNotifying()) return;
    for (const one of incoming) if (before.get(one.conversation)?.call !== one.call) this.#show(one).catch(ignore);
  }

  async #show(incoming: IncomingCall): Promise<void> {
    const [isAllowed, registration] = await Promise.all([mayRing(this.chat, incoming.conversation), startWorker()]);
    if (!isAllowed || !this.#rings(incoming) || isAttended.value) return;
    this.#shown.set(incoming.conversation, incoming);
    const words = this.#words(incoming, t.pushed.calls.incoming(incoming.video));
    // The page plays the ringtone if it can.
    const isSilent = sound.value !== "on" || canChime();
    await presentRing(registration, { ...this.#ringOf(incoming), ...words, isSilent }, t.pushed.calls.buttons);
  }

  async #onEvent({ call: change, sender, seq }: Event, conversation: string): Promise<void> {
    const { user } = this.chat;
    const shown = this.#shown.get(conversation);
    if (!shown || change?.call !== shown.call) return;
    const isEnd = change.step === CallStep.ENDED;
    if (isEnd || sender === user) this.#shown.delete(conversation);
    if (!isEnd || sender === user || change.durationMs || isAttended.value) return;
    const subject = { user, conversation, seq: Number(seq) };
    const words = this.#words(shown, t.pushed.calls.missed(shown.video));
    await present(await startWorker(), { ...subject, ...words, timeMs: Date.now(), isSilent: true });
    this.onMissed(subject);
  }

  #rings({ conversation, call }: IncomingCall): boolean {
    return this.#ringing.get(conversation)?.call === call;
  }

  #ringOf({ conversation, call }: IncomingCall): Ring {
    return { user: this.chat.user, conversation, call: Number(call) };
  }

  #words(incoming: IncomingCall, words: string): { title: string; body: string } {
    const { title, isDirect } = callerOf(this.chat, incoming);
    return { title, body: isDirect ? words : t.pushed.from(this.chat.people.label(incoming.from), words) };
  }
}
