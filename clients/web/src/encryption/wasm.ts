// One instance of the WebAssembly module, which is one `stentor_mls::Device`. The numbers must match client/mls-wasm.

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { describe } from "../error.js";
import { type Notice, NoticeSchema } from "../gen/stentor/device/v1/device_pb.js";
import * as pb from "../gen/stentor/v1/client_pb.js";
import { type Item, RefusalSchema } from "../gen/stentor/v1/event_pb.js";
import type { Identity } from "../options.js";
import type { Call, Result } from "../session/types.js";
import type { Message, Outcome } from "./abi.js";
import { joinParts, type Part, pairsOf, splitParts, textOf } from "./parts.js";
import { type Caller, Refused, refusalOf, refused, throwIfCancelled, UNKNOWN, Waiting } from "./requests.js";
import type { Rows } from "./rows.js";
import { startThread, type Thread } from "./thread.js";

const IN = { open: 0, call: 1, send: 2, receive: 3, view: 4, cancel: 5, reply: 6 };
const OUT = { call: 0, get: 1, scan: 2, write: 3, cancel: 4, done: 5, notice: 6 };
const [OK, REFUSED, LOST] = [0, 1, 2];

type Parts = (Uint8Array | undefined)[];

export interface Host extends Caller {
  rows: Rows;
  /** In ms since 1970. */
  now(): number;
  notify(notice: Notice): void;
  /** The module, its worker or the store has failed. The instance has stopped; a new one continues from the last write. */
  failed(error: Refused): void;
}

const compiled = new Map<string, Promise<WebAssembly.Module>>();

/** Loads and compiles the module once for all devices of a page or process. */
export function compile(address: string | URL | undefined): Promise<WebAssembly.Module> {
  const url = String(address ?? new URL("../../wasm/stentor-mls.wasm", import.meta.url));
  const module = compiled.get(url) ?? load(url);
  compiled.set(url, module);
  module.catch(() => compiled.delete(url));
  return module;
}

async function load(url: string): Promise<WebAssembly.Module> {
  // Node's `fetch` reads no files. An import of `node:fs` would trouble bundlers.
  const files = url.startsWith("file:") ? globalThis.process?.getBuiltinModule?.("node:fs/promises") : undefined;
  if (files) return WebAssembly.compile(new Uint8Array(await files.readFile(new URL(url))));
  const response = await fetch(url);
  if (!response.ok) throw new Error(`${url}: HTTP status ${response.status}`);
  // Browsers cache the compiled code only of a stream, which needs this type.
  if (response.headers.get("content-type") === "application/wasm") return WebAssembly.compileStreaming(response);
  return WebAssembly.compile(await response.arrayBuffer());
}

export class Instance implements Caller {
  #thread: Thread | undefined;
  #lastId = 0;
  readonly #operations = new Waiting<number, Uint8Array>();
  /** The module's requests to the server, by its ids. */
  readonly #requests = new Map<number, AbortController>();

  private constructor(private readonly host: Host) {}

  static async open(module: WebAssembly.Module, host: Host, { app, user, device }: Identity): Promise<Instance> {
    const instance = new Instance(host);
    instance.#thread = await startThread(module, (outcome) => instance.#handle(outcome));
    await instance.#run(IN.open, [app, user, device]).catch((error) => {
      instance.stop();
      throw error;
    });
    return instance;
  }

  async call(call: Call, signal?: AbortSignal): Promise<Result> {
    const request = toBinary(pb.RequestSchema, create(pb.RequestSchema, { call }));
    return fromBinary(pb.ResponseSchema, await this.#run(IN.call, [request], signal)).result;
  }

  async send(send: pb.Send): Promise<pb.Sent> {
    return fromBinary(pb.SentSchema, await this.#run(IN.send, [toBinary(pb.SendSchema, send)]));
  }

  async receive(conversation: string, items: Item[]): Promise<Item[]> {
    const events = toBinary(pb.EventsSchema, create(pb.EventsSchema, { conversation, items }));
    return fromBinary(pb.EventsSchema, await this.#run(IN.receive, [events])).items;
  }

  async view(changed: pb.ViewChanged): Promise<pb.ViewChanged> {
    return fromBinary(pb.ViewChangedSchema, await this.#run(IN.view, [toBinary(pb.ViewChangedSchema, changed)]));
  }

  /** Ends all operations. The store keeps the state of the last write. */
  stop(): void {
    this.#thread?.stop();
    this.#thread = undefined;
    this.#operations.fail(refused(UNKNOWN, "the device's encryption has stopped", true));
    for (const request of this.#requests.values()) request.abort();
  }

  #run(kind: number, parts: Part[], signal?: AbortSignal): Promise<Uint8Array> {
    throwIfCancelled(signal);
    if (!this.#thread) throw refused("UNAVAILABLE", "the device's encryption has stopped", true);
    this.#lastId = (this.#lastId + 1) | 0;
    const id = this.#lastId;
    const done = this.#operations.add(id, signal, () => this.#input(IN.cancel, id, []));
    this.#input(kind, id, parts);
    return done;
  }

  #input(kind: number, id: number, parts: Part[]): void {
    this.#thread?.post({ kind, id, bytes: joinParts(parts), nowMs: this.host.now() });
  }

  #handle(outcome: Outcome): void {
    if ("failure" in outcome) this.#fail("INTERNAL", outcome.failure);
    // Each on its own, so that a listener that throws drops no other output.
    else for (const output of outcome.outputs) queueMicrotask(() => this.#thread && this.#output(output));
  }

  #fail(reason: string, message: string): void {
    if (!this.#thread) return;
    this.stop();
    this.host.failed(refused(reason, message, true));
  }

  #output({ kind, id, bytes }: Message): void {
    const parts = splitParts(bytes);
    const [first = new Uint8Array(), second = new Uint8Array()] = parts;
    if (kind === OUT.done) this.#operations.settle(id, outcomeOf(first[0], second));
    else if (kind === OUT.notice) this.host.notify(fromBinary(NoticeSchema, first));
    else if (kind === OUT.cancel) this.#requests.get(id)?.abort();
    else if (kind === OUT.call) void this.#request(id, fromBinary(pb.RequestSchema, first).call);
    else
      this.#access(kind, parts).then(
        (reply) => this.#reply(id, OK, reply),
        (error) => this.#fail("STORAGE", describe(error)),
      );
  }

  async #request(id: number, call: Call): Promise<void> {
    const stop = new AbortController();
    this.#requests.set(id, stop);
    try {
      const result = await this.host.call(call, stop.signal);
      this.#reply(id, OK, [toBinary(pb.ResponseSchema, create(pb.ResponseSchema, { result }))]);
    } catch (error) {
      const refusal = refusalOf(error);
      if (refusal.reason === UNKNOWN) this.#reply(id, LOST, [refusal.message]);
      else this.#reply(id, REFUSED, [toBinary(RefusalSchema, refusal)]);
    } finally {
      this.#requests.delete(id);
    }
  }

  async #access(kind: number, parts: Parts): Promise<Part[]> {
    const { rows } = this.host;
    if (kind === OUT.write) return rows.write(pairsOf(parts)).then(() => []);
    const [from = "", to = "", limit, reverse] = parts.map(textOf);
    if (kind === OUT.get) return [await rows.get(from)];
    return (await rows.scan({ from, to, limit: Number(limit), reverse: reverse === "true" })).flat();
  }

  #reply(id: number, status: number, parts: Part[]): void {
    this.#input(IN.reply, id, [Uint8Array.of(status), ...parts]);
  }
}

function outcomeOf(status: number | undefined, body: Uint8Array): Uint8Array | Refused {
  if (status === OK) return body;
  if (status === REFUSED) return new Refused(fromBinary(RefusalSchema, body));
  return status === LOST ? refused(UNKNOWN, textOf(body), true) : refused("STORAGE", textOf(body));
}
