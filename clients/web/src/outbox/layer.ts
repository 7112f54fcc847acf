// The outbox layer: runs queued changes and uploads in the order of a conversation's sends. Other sends pass at once, unless
// one of those is before them.

import { create } from "@bufbuild/protobuf";
import { QUEUED_FILE } from "../core.js";
import { CANCELLED, isSameSend } from "../device/device.js";
import type { Down, Layer, LayerContext, LayerModule, Up } from "../device/layer.js";
import { describe, refusal, StentorError } from "../error.js";
import { Messages } from "../gen/stentor/v1/api_pb.js";
import { type Send, SentSchema } from "../gen/stentor/v1/client_pb.js";
import type { SendAnswer } from "../session/types.js";
import { type Change, changeOf } from "./changes.js";
import { eraseUploads, type Upload, Uploads } from "./uploads.js";

const RETRY_DELAY_MS = 1_000;

interface Entry {
  ticket: string;
  send: Send;
  /** Set while its files are uploaded. */
  uploading?: AbortController;
}

/** The sends of one conversation that have no result. */
interface Lane {
  /** In their order. */
  held: Entry[];
  /** The number of sends that the layers below have. */
  passed: number;
  /** The change that is being called, or the send whose files are being uploaded. */
  running?: Entry;
}

/** The value of a client's option `outbox`. Without IndexedDB, the files of pending sends are only in memory. */
export function outbox(): LayerModule {
  return { open: (context) => new OutboxLayer(context), erase: eraseUploads };
}

/** Whether an id in `files` of a pending send stands for an attachment, which the server does not know by that id. */
export function isQueuedFile(file: string): boolean {
  return file.startsWith(QUEUED_FILE);
}

class OutboxLayer implements Layer {
  readonly #uploads: Uploads;
  readonly #lanes = new Map<string, Lane>();
  /** The sends that the layers below have, as they were before their uploads; by ticket. */
  readonly #passed = new Map<string, Send>();
  #isClosed = false;

  constructor(private readonly context: LayerContext) {
    this.#uploads = new Uploads(context);
  }

  keep(uploads: Map<string, Upload>): Promise<void> {
    return this.#uploads.keep(uploads);
  }

  down(command: Down): void {
    if (command.type === "send") {
      const lane = this.#lanes.get(command.send.conversation) ?? { held: [], passed: 0 };
      this.#lanes.set(command.send.conversation, lane);
      lane.held.push({ ticket: command.ticket, send: command.send });
      this.#advance(command.send.conversation);
    } else if (command.type === "cancelSend") this.#cancel(command.send);
    else this.context.down(command);
  }

  up(notice: Up): void {
    this.context.up(notice);
    if (notice.type === "upToDate") void this.#uploads.sweep();
    if (notice.type === "answered") this.#answered(notice.ticket, notice.answer);
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#uploads.close();
  }

  /** What fails from now on stays in the store, for the next client. */
  get #hasEnded(): boolean {
    return this.#isClosed || this.context.client.status.state === "closed";
  }

  #answered(ticket: string, answer: SendAnswer): void {
    const send = this.#passed.get(ticket);
    if (!send) return;
    this.#passed.delete(ticket);
    if ("sent" in answer) void this.#uploads.remove(send.files);
    else if (answer.refusal.reason === "UNKNOWN_FILE") void this.#uploads.reset(send.files);
    (this.#lanes.get(send.conversation) as Lane).passed--;
    this.#advance(send.conversation);
  }

  #advance(conversation: string): void {
    const lane = this.#lanes.get(conversation);
    if (!lane) return;
    for (let next = lane.held[0]; next && !lane.running && !this.#isClosed; next = lane.held[0]) {
      const change = changeOf(next.send);
      if (change && lane.passed) return;
      lane.held.shift();
      if (change || next.send.files.some(isQueuedFile)) void this.#run(lane, next, change);
      else this.#pass(lane, next, next.send.files);
    }
    if (!lane.running && !lane.passed) this.#lanes.delete(conversation);
  }

  #pass(lane: Lane, { ticket, send }: Entry, files: string[]): void {
    lane.passed++;
    this.#passed.set(ticket, send);
    this.context.down({ type: "send", ticket, send: { ...send, files } });
  }

  async #run(lane: Lane, entry: Entry, change: Change | undefined): Promise<void> {
    lane.running = entry;
    const { ticket, send } = entry;
    let answer: SendAnswer | undefined;
    try {
      const files = change ? [] : await this.#upload(entry);
      if (change)
        answer = { sent: create(SentSchema, { conversation: send.conversation, seq: await this.#call(change) }) };
      else if (!this.#hasEnded) this.#pass(lane, entry, files);
    } catch (error) {
      const { reason = "UNREADABLE", maybeDone = false } = error as Partial<StentorError>;
      answer = { refusal: refusal(reason, describe(error)), maybeDone };
    }
    if (this.#hasEnded) return;
    lane.running = undefined;
    if (answer) this.context.up({ type: "answered", ticket, answer });
    this.#advance(send.conversation);
  }

  async #upload(entry: Entry): Promise<string[]> {
    const [{ conversation, files }, ids] = [entry.send, [] as string[]];
    entry.uploading = new AbortController();
    const { signal } = entry.uploading;
    for (const file of files)
      ids.push(isQueuedFile(file) ? await this.#uploads.upload(conversation, file, signal) : file);
    if (signal.aborted) throw new StentorError(CANCELLED);
    return ids;
  }

  /** Every attempt has the same client id. Returns the seq of the event; 0 if nothing has changed. */
  async #call({ type, request }: Change): Promise<bigint> {
    for (;;) {
      try {
        return (await this.context.client.call(Messages.method[type as "edit"], request as never)).seq;
      } catch (error) {
        if (!(error as StentorError).retryable) throw error;
        await new Promise((resolve) => setTimeout(resolve, RETRY_DELAY_MS));
        if (this.#hasEnded) throw error;
      }
    }
  }

  #cancel(send: Send): void {
    if ([...this.#passed.values()].some((other) => isSameSend(other, send))) return;
    const lane = this.#lanes.get(send.conversation);
    void this.#uploads.remove(send.files, send.conversation);
    if (lane?.running && isSameSend(lane.running.send, send)) lane.running.uploading?.abort();
    const held = lane?.held.find((entry) => isSameSend(entry.send, send));
    if (!lane || !held) return;
    lane.held.splice(lane.held.indexOf(held), 1);
    this.context.up({ type: "answered", ticket: held.ticket, answer: { refusal: CANCELLED, maybeDone: false } });
    this.#advance(send.conversation);
  }
}
