// The outbox layer: runs queued changes and uploads in the order of a conversation's sends. Other sends pass at once, unless
// one of those is before them.

import { create } from "@bufbuild/protobuf";
import { CANCELLED, isSameSend } from "../device/device.js";
import { isEditOf, QUEUED_FILE } from "../device/kept.js";
import { type Down, type Layer, type LayerContext, type LayerModule, REVOKED, type Up } from "../device/layer.js";
import { describe, refusal, StentorError } from "../error.js";
import { type Send, SentSchema } from "../gen/stentor/v1/client_pb.js";
import type { Status } from "../options.js";
import type { SendAnswer } from "../session/types.js";
import { ChangeCall } from "./call.js";
import { type Change, changeOf, withSeqOf } from "./changes.js";
import { eraseUploads, type Upload, Uploads } from "./uploads.js";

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
  readonly #calls = new Set<ChangeCall>();
  /** The gateway's clock minus this machine's. */
  #clockOffsetMs = 0;
  /** Without a connection nothing starts, so that the time of a first attempt is true. */
  #isWelcomed = false;
  #isClosed = false;

  constructor(private readonly context: LayerContext) {
    this.#uploads = new Uploads(context);
    void this.#uploads.sweep();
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
    for (const call of this.#calls) call.up(notice);
    if (notice.type === "status") this.#setStatus(notice.status);
    this.context.up(notice);
    if (notice.type === "welcome") {
      this.#clockOffsetMs = Number(notice.welcome.serverMs) - Date.now();
      this.#isWelcomed = true;
      for (const conversation of this.#lanes.keys()) this.#advance(conversation);
    }
    if (notice.type === "upToDate") void this.#uploads.sweep();
    if (notice.type === "answered") this.#answered(notice.ticket, notice.answer);
  }

  close(): Promise<void> {
    this.#isClosed = true;
    for (const call of this.#calls) call.end();
    return this.#uploads.close();
  }

  #setStatus(status: Status): void {
    this.#isWelcomed &&= status.state === "online";
    if (status.state !== "closed" || !REVOKED.includes(status.refusal.reason)) return;
    this.#uploads.erasesOnClose = true;
    void this.close();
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
    const lane = this.#lanes.get(send.conversation) as Lane;
    for (const entry of lane.held) {
      const resolved = "sent" in answer ? withSeqOf(entry.send, send.clientId, answer.sent.seq) : entry.send;
      // This stores the seq in the same write that removes the message.
      if (resolved !== entry.send) this.context.stamp({ ...entry, send: resolved }, () => {});
      entry.send = resolved;
    }
    if (!("sent" in answer)) this.#cancelEdits(lane, send);
    lane.passed--;
    this.#advance(send.conversation);
  }

  #advance(conversation: string): void {
    const lane = this.#lanes.get(conversation);
    if (!lane || !this.#isWelcomed) return;
    for (let next = lane.held[0]; next && !lane.running && !this.#isClosed; next = lane.held[0]) {
      const change = changeOf(next.send);
      if (change && lane.passed) return;
      lane.held.shift();
      if (change || next.send.files.some(isQueuedFile)) void this.#run(lane, next, change);
      else this.#pass(lane, next);
    }
    if (!lane.running && !lane.passed) this.#lanes.delete(conversation);
  }

  #pass(lane: Lane, { ticket, send }: Entry, files = send.files): void {
    lane.passed++;
    this.#passed.set(ticket, send);
    this.context.stamp({ ticket, send }, (stamped) =>
      this.context.down({ type: "send", ticket, send: { ...stamped, files } }),
    );
  }

  async #run(lane: Lane, entry: Entry, change: Change | undefined): Promise<void> {
    lane.running = entry;
    const { ticket, send } = entry;
    let answer: SendAnswer | undefined;
    try {
      const files = change ? [] : await this.#upload(entry);
      if (change)
        answer = {
          sent: create(SentSchema, { conversation: send.conversation, seq: await this.#call(entry, change) }),
        };
      else if (!this.#hasEnded) this.#pass(lane, entry, files);
    } catch (error) {
      const { reason = "UNREADABLE", maybeDone = false } = error as Partial<StentorError>;
      answer = { refusal: refusal(reason, describe(error)), maybeDone };
    }
    if (this.#hasEnded) return;
    lane.running = undefined;
    if (answer) this.context.up({ type: "answered", ticket, answer });
    if (answer && !change) this.#cancelEdits(lane, send);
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

  async #call(entry: Entry, change: Change): Promise<bigint> {
    const { firstTryMs } = await new Promise<Send>((resolve) => this.context.stamp(entry, resolve));
    const call = new ChangeCall(this.context, () => Date.now() + this.#clockOffsetMs - Number(firstTryMs));
    if (this.#hasEnded) call.end();
    this.#calls.add(call);
    return call.run(change).finally(() => this.#calls.delete(call));
  }

  #cancel(send: Send): void {
    if ([...this.#passed.values()].some((other) => isSameSend(other, send))) return;
    const lane = this.#lanes.get(send.conversation);
    void this.#uploads.remove(send.files, send.conversation);
    if (lane?.running && isSameSend(lane.running.send, send)) lane.running.uploading?.abort();
    const held = lane?.held.find((entry) => isSameSend(entry.send, send));
    if (!lane || !held) return;
    this.#cancelHeld(lane, held);
    this.#cancelEdits(lane, send);
    this.#advance(send.conversation);
  }

  /** Ends the edits of a message that is not sent. */
  #cancelEdits(lane: Lane, message: Send): void {
    const edits = lane.held.filter(({ send }) => isEditOf(send, message));
    for (const edit of edits) this.#cancelHeld(lane, edit);
  }

  #cancelHeld(lane: Lane, entry: Entry): void {
    lane.held = lane.held.filter((other) => other !== entry);
    this.context.up({ type: "answered", ticket: entry.ticket, answer: { refusal: CANCELLED, maybeDone: false } });
  }
}
