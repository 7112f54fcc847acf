// The layer that encrypts between a device and its session. It only drives: the rules are in the WebAssembly module. Until that
// is wanted, everything passes unchanged.

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import type { Down, Layer, LayerContext, Up } from "../device/layer.js";
import * as pb from "../gen/stentor/device/v1/device_pb.js";
import { Conversations } from "../gen/stentor/v1/api_pb.js";
import { type Signal, SignalRefusedSchema } from "../gen/stentor/v1/client_pb.js";
import { randomId } from "../numbers.js";
import type { EncryptionOptions } from "../options.js";
import { RetryBudget } from "../session/retry-budget.js";
import type { Call, Result } from "../session/types.js";
import { keyCrc } from "../wire/record.js";
import { Backlog } from "./backlog.js";
import { Engine } from "./engine.js";
import { type Arrival, conversationOf, Incoming } from "./incoming.js";
import { ENCRYPTED, type Link } from "./link.js";
import { Outgoing } from "./outgoing.js";
import { OUTLINE, readOutline } from "./outline.js";
import { ask, type Caller, Refused, refusalOf, refused, throwIfCancelled, UNKNOWN, Waiting } from "./requests.js";
import type { RowStore } from "./rows.js";
import { hidesContent, isOfEncryption, needsEncryption, showsEncryption } from "./signs.js";

const IS_ENCRYPTED = "/stentor.device.v1.Driver/IsEncrypted";

export class EncryptionLayer implements Layer {
  readonly #engine: Engine;
  readonly #link: Link & { app: string };
  readonly #closed = new AbortController();
  readonly #session: Caller = { call: (call, signal) => this.#ask(call, signal) };
  /** This layer's requests to the session, and the clients' requests to this layer, by ticket. */
  readonly #asked = new Waiting<string, Result>();
  readonly #serving = new Map<string, AbortController>();
  /** Requests that wait until it is known whether encryption is wanted. */
  readonly #early = new Map<string, Call>();
  readonly #outgoing = new Map<string, Outgoing>();
  /** The queue of each send, by ticket. */
  readonly #queues = new Map<string, [conversation: string, queue: Outgoing]>();
  readonly #incoming = new Map<string, Incoming>();
  /** The last signal that is being encrypted, by conversation. */
  readonly #signals = new Map<string, Promise<void>>();
  /** The reports of being up to date, which wait for the events that arrived before them. */
  #upToDate: { notices: Up[]; after: Incoming[] } | undefined;
  #isOnline = false;

  constructor(
    private readonly context: LayerContext,
    name: string,
    store: RowStore,
    module: EncryptionOptions["module"],
  ) {
    const up = (notice: Up): void => this.#tell(notice);
    const report = (refusal: Refused["refusal"]): void => up({ type: "error", refusal });
    this.#engine = new Engine({ ...this.#session, name, store, module, report, notify: (it) => this.#notify(it) });
    this.#link = {
      engine: this.#engine,
      backlog: new Backlog(() => this.#serving.size > 0),
      connectedMs: 0n,
      closed: this.#closed.signal,
      budget: new RetryBudget(),
      clockOffsetMs: 0,
      app: context.identity.app,
      up,
      down: context.down,
      isEncrypted: (conversation) => this.#isEncrypted(conversation),
    };
  }

  load(): Promise<void> {
    return this.#engine.load();
  }

  down(command: Down): void {
    if (command.type === "send") {
      const { conversation } = command.send;
      const queue = this.#outgoing.get(conversation) ?? new Outgoing(this.#link, conversation);
      this.#outgoing.set(conversation, queue);
      this.#queues.set(command.ticket, [conversation, queue]);
      queue.push(command.ticket, command.send);
    } else if (command.type === "request") {
      if (this.#engine.isDecided) void this.#serve(command.ticket, command.call);
      else this.#early.set(command.ticket, command.call);
    } else if (command.type === "cancel") {
      this.#early.delete(command.ticket);
      this.#serving.get(command.ticket)?.abort();
    } else if (command.type === "signal" && command.signal.body.length && this.#engine.isWanted) {
      this.#signal(command.signal);
    } else {
      if (command.type === "restart") this.#incoming.get(command.conversation)?.restart();
      this.context.down(command);
    }
  }

  up(notice: Up): void {
    switch (notice.type) {
      case "welcome":
        this.#isOnline = true;
        this.#link.app = notice.welcome.app;
        this.#link.clockOffsetMs = Number(notice.welcome.serverMs) - Date.now();
        this.#link.connectedMs = notice.welcome.serverMs;
        this.#engine.connected(notice.welcome);
        for (const [ticket, call] of this.#early) void this.#serve(ticket, call);
        this.#early.clear();
        break;
      case "status":
        if (notice.status.state === "online" && notice.status.upToDate) return void this.#afterArrivals(notice);
        this.#upToDate = undefined;
        this.#isOnline = false;
        this.#engine.disconnected();
        break;
      case "upToDate":
        return void this.#afterArrivals(notice);
      case "response": {
        const { result } = notice;
        this.#link.budget.record(performance.now(), result.case === "refusal" ? result.value : undefined);
        return void this.#asked.settle(notice.ticket, result.case === "refusal" ? new Refused(result.value) : result);
      }
      case "lost":
        return void this.#asked.settle(
          notice.ticket,
          refused(UNKNOWN, "the connection ended before the response", true),
        );
      case "answered":
        if (this.#queues.get(notice.ticket)?.[1].answered(notice.ticket, notice.answer)) return;
        break;
      case "events":
      case "state":
      case "skipped":
      case "ended":
      case "expired":
      case "view":
      case "signal":
        if (this.#hold(notice)) return;
    }
    this.#tell(notice);
  }

  close(): Promise<void> {
    this.#closed.abort();
    this.#asked.fail(refused(UNKNOWN, "the client is closed", true));
    return this.#engine.close();
  }

  #tell(notice: Up): void {
    if (notice.type === "answered") {
      const [conversation = "", queue] = this.#queues.get(notice.ticket) ?? [];
      this.#queues.delete(notice.ticket);
      if (queue?.isIdle) this.#outgoing.delete(conversation);
    }
    if (!this.#closed.signal.aborted) this.context.up(notice);
  }

  #notify(message: pb.Notice): void {
    const { notice } = message;
    if (notice.case === "reload") this.#tell({ type: "stale", conversation: notice.value });
    this.#tell(notice.case === "view" ? { type: "view", view: notice.value } : { type: "encryption", notice: message });
  }

  #ask(call: Call, signal: AbortSignal | undefined): Promise<Result> {
    throwIfCancelled(signal);
    const ticket = randomId();
    const result = this.#asked.add(ticket, signal, () => this.context.down({ type: "cancel", ticket }));
    this.context.down({ type: "request", ticket, call });
    return result;
  }

  async #serve(ticket: string, call: Call): Promise<void> {
    const stop = new AbortController();
    this.#serving.set(ticket, stop);
    const result = await this.#call(call, stop.signal)
      .catch((error) => {
        if (call.case !== "create" || refusalOf(error).reason !== "ENCRYPTION_REQUIRED") throw error;
        // The app has no other kind of direct conversations and groups.
        return this.#call({ case: "create", value: { ...call.value, encrypted: true } }, stop.signal);
      })
      .catch((error): Result => ({ case: "refusal", value: refusalOf(error) }));
    if (this.#serving.get(ticket) === stop) this.#serving.delete(ticket);
    if (!stop.signal.aborted) this.#tell({ type: "response", ticket, result });
  }

  async #call(call: Call, signal: AbortSignal): Promise<Result> {
    const engine = this.#engine;
    if (call.case === "rpc" && call.value.method === IS_ENCRYPTED) {
      const { conversation } = fromBinary(pb.ConversationRequestSchema, call.value.request);
      const encrypted = await this.#isEncrypted(conversation, signal);
      return {
        case: "rpc",
        value: toBinary(pb.IsEncryptedResponseSchema, create(pb.IsEncryptedResponseSchema, { encrypted })),
      };
    }
    // Without the instance, the inbox itself is as fast.
    if (call.case === "rpc" && call.value.method === OUTLINE)
      return readOutline(engine.isWanted ? this.#session : undefined, call.value.request, signal);
    const instance = engine.isWanted ? await engine.running() : undefined;
    if (instance) return instance.call(call, signal);
    // The instance is wanted and does not start, so content must not reach an encrypted conversation.
    const { conversation } = Object(call.value) as { conversation?: string };
    const isGuarded = engine.isWanted && conversation && call.case !== "create" && call.case !== "show";
    const needs = needsEncryption(call) || (engine.isWanted && hidesContent(call));
    if (!needs && !(isGuarded && (await this.#isEncrypted(conversation, signal).catch(unlessFinal)))) {
      try {
        const result = await this.#ask(call, signal);
        if (engine.isWanted || !showsEncryption(call, result, (of) => keyCrc(this.#link.app, of))) return result;
      } catch (error) {
        if (refusalOf(error).reason !== "ENCRYPTION_REQUIRED") throw error;
      }
    }
    return (await engine.need()).call(call, signal);
  }

  async #isEncrypted(conversation: string, signal?: AbortSignal): Promise<boolean> {
    const instance = await this.#engine.running();
    if (instance) return (await ask(instance, pb.Driver.method.isEncrypted, { conversation }, signal)).encrypted;
    const { encrypted } = await ask(this.#session, Conversations.method.show, { conversation }, signal);
    if (encrypted) void this.#engine.need();
    return encrypted;
  }

  #signal(signal: Signal): void {
    const { conversation, id, contentType, body } = signal;
    const pass = async (): Promise<void> => {
      if (!this.#isOnline) throw refused("UNAVAILABLE", "there is no connection", true);
      if (!(await this.#isEncrypted(conversation))) return this.context.down({ type: "signal", signal });
      const sealed = await ask(await this.#engine.need(), pb.Driver.method.encryptSignal, {
        conversation,
        contentType,
        body,
      });
      this.context.down({ type: "signal", signal: { ...signal, contentType: ENCRYPTED, body: sealed.body } });
    };
    const refuse = (error: unknown): void => {
      const refused = create(SignalRefusedSchema, { conversation, id, refusal: refusalOf(error) });
      if (id) this.#tell({ type: "signalRefused", refused });
    };
    const before = this.#isOnline ? this.#signals.get(conversation) : undefined;
    const done = (before ? before.then(pass) : pass()).catch(refuse).then(() => {
      if (this.#signals.get(conversation) === done) this.#signals.delete(conversation);
    });
    this.#signals.set(conversation, done);
  }

  /** Queues what the instance must see first. */
  #hold(arrival: Arrival): boolean {
    const conversation = conversationOf(arrival);
    if (arrival.type === "signal" && !arrival.signal.body.length) return false;
    const isEncrypted =
      (arrival.type === "events" && arrival.events.some(isOfEncryption)) ||
      (arrival.type === "signal" && arrival.signal.contentType === ENCRYPTED);
    if (!this.#engine.isWanted && !isEncrypted) return false;
    const queue =
      this.#incoming.get(conversation) ?? new Incoming(this.#link, conversation, () => this.#rested(conversation));
    this.#incoming.set(conversation, queue);
    queue.push(arrival);
    return true;
  }

  #rested(conversation: string): void {
    if (this.#incoming.get(conversation)?.isIdle) this.#incoming.delete(conversation);
    this.#afterArrivals();
  }

  #afterArrivals(notice?: Up): void {
    if (notice) this.#upToDate ??= { notices: [], after: [...this.#incoming.values()] };
    if (!this.#upToDate) return;
    const { notices, after } = this.#upToDate;
    if (notice) notices.push(notice);
    while (after.at(-1)?.isIdle || after.at(-1)?.isStuck) after.pop();
    if (after.length) return;
    this.#upToDate = undefined;
    for (const notice of notices) this.#tell(notice);
  }
}

/** A conversation that the user cannot see, as before joining it, gets the request's own refusal. */
function unlessFinal(error: unknown): false {
  if (refusalOf(error).retryable) throw error;
  return false;
}
