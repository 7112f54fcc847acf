// What arrives for one conversation, decrypted and in order. A failure holds back only this conversation.

import type { Up } from "../device/layer.js";
import { Driver } from "../gen/stentor/device/v1/device_pb.js";
import { Messages } from "../gen/stentor/v1/api_pb.js";
import type { Signaled } from "../gen/stentor/v1/client_pb.js";
import type { Item } from "../gen/stentor/v1/event_pb.js";
import { keyCrc, readItem } from "../wire/record.js";
import { ENCRYPTED, type Link } from "./link.js";
import { ask, backoff, type Caller, refusalOf } from "./requests.js";
import { isOfEncryption } from "./signs.js";

export type Arrival = Extract<Up, { type: "events" | "state" | "skipped" | "ended" | "expired" | "view" | "signal" }>;
type Events = Extract<Arrival, { type: "events" }>;

/** Events that wait are decrypted together, up to this number, since each batch costs a durable write. */
const BATCH_EVENTS = 256;
/** Signals can be lost, so only this many wait behind events. */
const MAX_SIGNALS = 64;
const LAST_SEQ = 2n ** 64n - 1n;

export function conversationOf(arrival: Arrival): string {
  if (arrival.type === "view") return arrival.view.conversation;
  return arrival.type === "signal" ? arrival.signal.conversation : arrival.conversation;
}

export class Incoming {
  #queue: Arrival[] = [];
  #isRunning = false;
  #failures = 0;
  /** Something has happened since the connection began, which does not wait for other conversations. */
  #isLive = false;

  constructor(
    private readonly link: Link,
    private readonly conversation: string,
    /** The queue has become empty or stuck. */
    private readonly rested: () => void,
  ) {}

  get isIdle(): boolean {
    return !this.#isRunning;
  }

  get isStuck(): boolean {
    return this.#failures > 0;
  }

  push(arrival: Arrival): void {
    const newestMs = arrival.type === "events" ? (arrival.events.at(-1)?.timeMs ?? 0n) : 0n;
    this.#isLive ||= newestMs >= this.link.connectedMs || arrival.type === "signal" || arrival.type === "view";
    if (this.#isLive) this.link.backlog.start(this.conversation);
    const last = this.#queue.length > 1 ? this.#queue.at(-1) : undefined;
    if (arrival.type === "events" && last?.type === "events" && last.events.length < BATCH_EVENTS) {
      last.events.push(...arrival.events);
      last.items?.push(...(arrival.items ?? []));
    } else if (arrival.type !== "signal" || this.#queue.filter(({ type }) => type === "signal").length < MAX_SIGNALS) {
      this.#queue.push(arrival);
    }
    if (!this.#isRunning) void this.#run();
  }

  /** The stream begins anew, so what is left of the old one is dropped. */
  restart(): void {
    this.#queue = this.#queue.filter(({ type }) => !["events", "state", "skipped", "ended"].includes(type));
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    for (let next = this.#queue[0]; next && !this.link.closed.aborted; next = this.#queue[0]) {
      let plain: Up | undefined;
      try {
        plain = await this.#decrypt(next);
      } catch (error) {
        const refusal = refusalOf(error);
        if (refusal.retryable || (next.type === "events" && !this.#queue.some(({ type }) => type === "ended"))) {
          if (!this.#failures && !refusal.retryable) this.link.up({ type: "error", refusal });
          this.#failures++;
          this.rested();
          await backoff(this.#failures, refusal, this.link);
          continue;
        }
        // A user who has left can no longer read what these events need. No later ones follow the gap.
        if (next.type === "events") this.#queue = this.#queue.slice(this.#queue.findIndex((it) => it.type === "ended"));
        else plain = next;
      }
      this.#failures = 0;
      if (this.#queue[0] !== next) continue;
      this.#queue.shift();
      if (plain) this.link.up(plain);
    }
    this.#isRunning = false;
    this.rested();
  }

  async #decrypt(arrival: Arrival): Promise<Up | undefined> {
    const { link, conversation } = this;
    if (arrival.type === "events") return this.#events(arrival);
    if (arrival.type === "signal") return this.#signal(arrival.signal).catch(() => undefined);
    const instance = await link.engine.running();
    if (!instance) return arrival;
    if (arrival.type === "view") return { type: "view", view: await instance.view(arrival.view) };
    if (arrival.type === "skipped" && arrival.isUnread) await this.#reportMissing(instance, arrival.head);
    if (arrival.type === "expired")
      await ask(instance, Driver.method.forget, { conversation, beforeSeq: arrival.firstSeq });
    if (arrival.type === "ended" && arrival.refusal.reason === "UNKNOWN_CONVERSATION")
      await ask(instance, Driver.method.forget, { conversation, beforeSeq: LAST_SEQ });
    return arrival;
  }

  /** A receipt follows a skip. A read of history first reports the messages that it must not pass, since they are undecryptable. */
  async #reportMissing(instance: Caller, atLeastSeq: bigint): Promise<void> {
    const { link, conversation } = this;
    const read = async (): Promise<void> => {
      if (await link.isEncrypted(conversation))
        await ask(instance, Messages.method.history, { conversation, atLeastSeq, limit: 1, withDeleted: true });
    };
    await (this.#isLive ? read() : link.backlog.run(conversation, read));
  }

  async #events(arrival: Events): Promise<Events> {
    const { link, conversation } = this;
    const instance = await (arrival.events.some(isOfEncryption) ? link.engine.need() : link.engine.running());
    if (!instance || !arrival.events.length) return arrival;
    const receive = (): Promise<Item[]> => instance.receive(conversation, arrival.items ?? []);
    const items = await (this.#isLive ? receive() : link.backlog.run(conversation, receive));
    const key = keyCrc(link.app, conversation);
    return { ...arrival, items, events: items.map((item) => readItem(item, key)) };
  }

  /** Anybody on the way could have written a plain signal, so an encrypted conversation has none with a body. */
  async #signal(signal: Signaled): Promise<Up | undefined> {
    const { conversation, user, device, contentType, body } = signal;
    if (contentType !== ENCRYPTED)
      return (await this.link.isEncrypted(conversation)) ? undefined : { type: "signal", signal };
    const request = { conversation, user, device, contentType, body };
    const plain = await ask(await this.link.engine.need(), Driver.method.decryptSignal, request);
    return { type: "signal", signal: { ...signal, contentType: plain.contentType, body: plain.body } };
  }
}
