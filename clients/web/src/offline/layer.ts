// The offline layer: caches what passes while there is a connection, and answers reads while there is none.
//
// Nothing that passes waits for the cache. A cache that has missed events finds the gap by their seqs.

import { Calls } from "../calls.js";
import { CLOSED } from "../device/device.js";
import { type Down, type Layer, type LayerContext, REVOKED, type Up } from "../device/layer.js";
import type { Command } from "../device/messages.js";
import { describe, refusal } from "../error.js";
import type { Send } from "../gen/stentor/v1/client_pb.js";
import type { Status } from "../options.js";
import type { Result } from "../session/types.js";
import { Cache } from "./cache.js";
import type { Limits } from "./conversation.js";
import { type Read, readOf } from "./reads.js";
import { Sync } from "./sync.js";

/** Reads wait so long for a connection, so that a start or a short break shows nothing that is out of date. */
const PATIENCE_MS = 2_000;
const CALL_MS = 30_000;
const NOT_STORED: Result = {
  case: "refusal",
  value: refusal("NOT_STORED", "there is no connection, and this device has no copy", true),
};
/** A stream that ends with one of these leaves nothing that the user may read. */
const GONE = ["NOT_A_PARTICIPANT", "UNKNOWN_CONVERSATION", "CURSOR_BEYOND_HEAD"];

type Request = Extract<Down, { type: "request" }>;

export class OfflineLayer implements Layer {
  readonly #cache: Cache;
  readonly #sync: Sync;
  readonly #calls: Calls;
  /** Reads that the layer below has, by ticket. */
  readonly #reads = new Map<string, { read: Read; request: Request }>();
  /** The tickets of this layer's own calls. */
  readonly #own = new Set<string>();
  readonly #sends = new Map<string, Send>();
  /** What the cache has shown since the last connection. */
  readonly #shown = { conversations: new Set<string>(), users: new Set<string>() };
  #status: Status = { state: "connecting" };
  #wasOnline = false;
  /** The cache answers. */
  #isOffline = false;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly context: LayerContext,
    name: string,
    limits: Limits,
  ) {
    this.#cache = new Cache(name, context.identity, limits, {
      // With a connection, the server tells.
      expired: (conversation, firstSeq) => this.#isOffline && context.up({ type: "expired", conversation, firstSeq }),
      error: (error) => context.up({ type: "error", refusal: refusal("STORAGE", describe(error)) }),
    });
    const post = (command: Command): boolean => {
      if (command.type === "request") this.#own.add(command.ticket);
      if (command.type === "cancel") this.#own.delete(command.ticket);
      context.down(command as Down);
      return true;
    };
    this.#calls = new Calls(post, CALL_MS);
    this.#sync = new Sync(this.#cache, this.#calls, context.identity);
    this.#awaitConnection();
    void this.#cache.sweep().then((rows = []) => {
      for (const { id, unsentRead } of rows)
        if (unsentRead) context.down({ type: "read", conversation: id, seq: unsentRead });
    });
  }

  down(command: Down): void {
    if (command.type === "cancel") this.#reads.delete(command.ticket);
    if (command.type === "send") this.#sends.set(command.ticket, command.send);
    if (command.type === "read")
      void this.#cache.change([command.conversation], (cached) => cached.read(command.seq, false));
    if (command.type === "request") this.#request(command);
    else this.context.down(command);
  }

  up(notice: Up): void {
    if (notice.type === "answered" && this.#looksUp(notice)) return;
    if ((notice.type === "response" || notice.type === "lost") && this.#own.delete(notice.ticket)) {
      if (notice.type === "lost") this.#calls.lost(notice.ticket);
      else this.#calls.answered(notice.ticket, notice.result);
      return;
    }
    this.#note(notice);
    this.context.up(notice);
    if (notice.type === "status") this.#setStatus(notice.status);
    const isDelayed = notice.type === "status" && notice.status.state === "online" && notice.status.delayed;
    if (notice.type === "upToDate" || isDelayed) this.#refresh();
  }

  close(): Promise<void> {
    clearTimeout(this.#timer);
    this.#sync.disconnected();
    this.#calls.close(CLOSED);
    return this.#cache.close();
  }

  #request(request: Request): void {
    let read: Read | undefined;
    try {
      read = readOf(request.call, this.#sync);
    } catch {
      // The server refuses it.
    }
    if (read && (this.#isOffline || read.isLocal)) {
      void this.#answer(read, request);
      return;
    }
    if (read) this.#reads.set(request.ticket, { read, request });
    this.context.down(request);
  }

  async #answer(read: Read, request: Request): Promise<void> {
    const result = await read.answer().catch(() => undefined);
    if (!this.#isOffline && !read.isLocal) return this.#request(request);
    if (read.conversation) this.#shown.conversations.add(read.conversation);
    for (const user of read.users ?? []) this.#shown.users.add(user);
    this.context.up({ type: "response", ticket: request.ticket, result: result ?? NOT_STORED });
  }

  #responded(ticket: string, result: Result): void {
    try {
      this.#reads.get(ticket)?.read.learn(result);
    } catch {
      // The caller finds the same damage.
    }
    this.#reads.delete(ticket);
  }

  /** Whether the answer waits for a search in history. A send that is not found there keeps its unknown outcome. */
  #looksUp(notice: Extract<Up, { type: "answered" }>): boolean {
    const send = this.#sends.get(notice.ticket);
    this.#sends.delete(notice.ticket);
    if (!send || !("refusal" in notice.answer) || notice.answer.refusal.reason !== "DEDUP_WINDOW_PASSED") return false;
    this.#sync.find(send).then(
      (sent) => this.context.up(sent ? { ...notice, answer: { sent } } : notice),
      // After a close, the send stays in the store for the next start.
      (error) => error.reason === CLOSED.reason || this.context.up(notice),
    );
    return true;
  }

  #note(notice: Up): void {
    const [cache, sync] = [this.#cache, this.#sync];
    switch (notice.type) {
      case "welcome": {
        const { app, user, device, serverMs, retentionMs } = notice.welcome;
        sync.identity = { app, user, device };
        this.#calls.clockOffsetMs = Number(serverMs) - Date.now();
        cache.keepSession({
          identity: sync.identity,
          clockOffsetMs: this.#calls.clockOffsetMs,
          retentionMs: Number(retentionMs),
        });
        break;
      }
      case "events": {
        const { conversation, events } = notice;
        if (!events.length) break;
        void cache.change([conversation], async (cached) => {
          await cached.stream(events);
          if (cached.isEntryStale) sync.doubt(conversation);
          if (cached.row.to < (events.at(-1)?.seq ?? 0n)) sync.heard(conversation, events.at(-1)?.seq ?? 0n);
        });
        break;
      }
      case "response":
        this.#responded(notice.ticket, notice.result);
        break;
      case "lost":
        this.#reads.delete(notice.ticket);
        break;
      case "state":
        sync.heard(notice.conversation, notice.head);
        break;
      case "expired":
        void cache.change([notice.conversation], (cached) => cached.expired(notice.firstSeq));
        break;
      case "view": {
        const { conversation, view } = notice.view;
        if (view) void cache.change([conversation], (cached) => cached.view(view));
        break;
      }
      case "readStored":
        for (const { conversation, seq } of notice.read)
          void cache.change([conversation], (cached) => cached.read(seq, true));
        break;
      case "ended":
        if (GONE.includes(notice.refusal.reason)) void cache.change([notice.conversation], (cached) => cached.remove());
        break;
      case "error":
        // The quota may be used up. Sends and keys matter more than copies.
        if (notice.refusal.reason === "STORAGE") void cache.clear();
        break;
      case "stale":
        void cache.dropEvents(notice.conversation).then((ids = []) => {
          for (const id of ids) sync.doubt(id);
        });
    }
  }

  #setStatus(status: Status): void {
    const before = this.#status;
    this.#status = status;
    if (status.state === "closed") {
      if (REVOKED.includes(status.refusal.reason)) void this.#cache.clear();
      void this.close();
    } else if (status.state === "online") {
      clearTimeout(this.#timer);
      [this.#isOffline, this.#wasOnline] = [false, true];
      if (status.upToDate || status.delayed) this.#sync.connected();
      else this.#sync.disconnected();
    } else if (before.state === "online") {
      this.#sync.disconnected();
      this.#awaitConnection();
    } else if (status.state === "offline" && !this.#wasOnline) {
      this.#goOffline();
    }
  }

  #awaitConnection(): void {
    if (globalThis.navigator?.onLine === false) this.#goOffline();
    else this.#timer = setTimeout(() => this.#goOffline(), PATIENCE_MS);
  }

  #goOffline(): void {
    clearTimeout(this.#timer);
    this.#isOffline = true;
    for (const [ticket, { read, request }] of this.#reads) {
      this.context.down({ type: "cancel", ticket });
      void this.#answer(read, request);
    }
    this.#reads.clear();
  }

  /** What the cache has shown may lack changes that no stream replays. */
  #refresh(): void {
    const { conversations, users } = this.#shown;
    for (const conversation of conversations) this.context.up({ type: "stale", conversation });
    if (users.size) this.context.up({ type: "profiles", users: [...users] });
    conversations.clear();
    users.clear();
  }
}
