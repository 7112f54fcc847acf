// The life of a device's WebAssembly instance: when it starts, its restart after a failure, and its maintenance.

import { describe } from "../error.js";
import { Driver, type Notice } from "../gen/stentor/device/v1/device_pb.js";
import type { Welcome } from "../gen/stentor/v1/client_pb.js";
import { EncryptionMode, type Refusal } from "../gen/stentor/v1/event_pb.js";
import type { EncryptionOptions, Identity } from "../options.js";
import { joinParts, splitParts, textOf } from "./parts.js";
import { ask, type Caller, Refused, refusalOf, refused } from "./requests.js";
import { type RowStore, type Rows, SUPERSEDED } from "./rows.js";
import { compile, Instance } from "./wasm.js";

/** The row with the verified identity, which a start without a network needs. It sorts after all rows of the module. */
const IDENTITY = "~identity";
/** The row with the last offset of the gateway's clock. */
const CLOCK = "~clock";
/** Longer than a tab needs to notice that it has lost the device, so that such a tab does not take the store back. */
const RESTART_MS = { first: 2_000, longest: 30_000 };
const MAINTAIN_AGAIN_MS = { first: 500, longest: 60_000 };
/** Timers stand still while a machine sleeps. */
const LONGEST_WAIT_MS = 10 * 60_000;

export interface Surroundings extends Caller {
  name: string;
  store: RowStore;
  module: EncryptionOptions["module"];
  notify(notice: Notice): void;
  report(refusal: Refusal): void;
}

export class Engine {
  /** The app has a policy, the store has keys, or the device has met an encrypted conversation. */
  isWanted = false;
  /** It has run on this store, which may therefore know conversations as encrypted. */
  #hasRun = false;
  #identity: Identity | undefined;
  #rows: Rows | undefined;
  #instance: Promise<Instance> | undefined;
  #failures = 0;
  #restart: ReturnType<typeof setTimeout> | undefined;
  /** Of the present connection. */
  #welcome: Welcome | undefined;
  /** The last connection that the instance has heard of. */
  #announced: Welcome | undefined;
  #maintaining: AbortController | undefined;
  #maintainFailures = 0;
  #dueMs = Infinity;
  /** The gateway's clock minus this device's. A clock that is ahead would erase the only readable copies too early. */
  #offsetMs = 0;
  #savedOffsetMs = 0;
  readonly #now = (): number => Date.now() + this.#offsetMs;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isClosed = false;

  constructor(private readonly around: Surroundings) {}

  /** Whether it is known if the instance is needed: the store has keys, or there has been a connection. */
  get isDecided(): boolean {
    return !!this.#identity;
  }

  async load(): Promise<void> {
    try {
      this.#rows = await this.around.store.open(this.around.name);
      const saved = await this.#rows.get(IDENTITY);
      if (!saved) return;
      const [app = "", user = "", device = ""] = splitParts(saved).map(textOf);
      this.#savedOffsetMs = Number(textOf(await this.#rows.get(CLOCK))) || 0;
      // The clock may have been corrected since, so the earlier of both times counts.
      this.#offsetMs = Math.min(this.#savedOffsetMs, 0);
      this.#identity = { app, user, device };
      this.isWanted = this.#hasRun = true;
      void this.#maintain();
    } catch {
      // It is reported if the instance is needed.
      await this.#closeRows();
    }
  }

  connected(welcome: Welcome): void {
    this.#welcome = welcome;
    this.#offsetMs = Number(welcome.serverMs) - Date.now();
    this.#identity ??= { app: welcome.app, user: welcome.user, device: welcome.device };
    this.isWanted ||= welcome.encryption !== EncryptionMode.UNSPECIFIED;
    if (this.isWanted) void this.#maintain();
  }

  disconnected(): void {
    if (!this.#welcome) return;
    this.#welcome = undefined;
    // The instance forgets which conversations were plain, and vanished messages do not wait for a connection.
    if (this.isWanted) void this.#maintain();
  }

  /** The instance, which starts if it must. */
  need(): Promise<Instance> {
    if (this.#instance) return this.#instance;
    const isFirst = !this.isWanted;
    this.isWanted = true;
    this.#instance = this.#start();
    this.#instance.catch((error) => this.#failed(error));
    if (isFirst) void this.#maintain();
    return this.#instance;
  }

  /** The instance if it is wanted. A device on which it has never started goes on without it, in plain conversations. */
  async running(): Promise<Instance | undefined> {
    try {
      return this.isWanted ? await this.need() : undefined;
    } catch (error) {
      if (this.#hasRun) throw error;
      return undefined;
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    clearTimeout(this.#restart);
    const stopped = this.#instance?.then((instance) => instance.stop()).catch(() => {});
    // A start that still downloads the module has not touched the store, and will not.
    if (this.#hasRun) await Promise.race([stopped, new Promise((resolve) => setTimeout(resolve))]);
    await this.#closeRows();
  }

  async #start(): Promise<Instance> {
    const { around } = this;
    const module = await compile(around.module).catch((error) => {
      throw refused("NOT_LOADED", `the encryption module does not load: ${describe(error)}`, true);
    });
    try {
      const identity = this.#identity;
      if (this.#isClosed || !identity) throw refused("CLOSED", "the client is closed", true);
      this.#rows ??= await around.store.open(around.name);
      const rows = this.#rows;
      if (this.#isClosed) throw refused("CLOSED", "the client is closed", true);
      if (!(await rows.get(IDENTITY)))
        await rows.write([[IDENTITY, joinParts([identity.app, identity.user, identity.device])]]);
      this.#hasRun = true;
      const failed = (error: Refused): void => this.#failed(error);
      const notify = (notice: Notice): void => this.#notice(notice);
      return await Instance.open(module, { rows, call: around.call, now: this.#now, notify, failed }, identity);
    } catch (error) {
      throw error instanceof Refused ? error : refused("STORAGE", describe(error), true);
    }
  }

  /** Operations are refused until the restart. */
  #failed(error: Refused): void {
    void this.#closeRows();
    if (this.#restart || this.#isClosed) return;
    // That happens once when the device moves to another tab.
    if (this.#failures || error.message !== SUPERSEDED) this.around.report(error.refusal);
    this.#instance = Promise.reject(error);
    this.#instance.catch(() => {});
    const restart = (): void => {
      this.#restart = this.#instance = this.#announced = undefined;
      void this.#maintain();
    };
    this.#restart = setTimeout(restart, Math.min(RESTART_MS.first * 2 ** this.#failures++, RESTART_MS.longest));
  }

  async #saveOffset(): Promise<void> {
    const offsetMs = this.#offsetMs;
    if (Math.abs(offsetMs - this.#savedOffsetMs) < 1_000) return;
    await this.#rows?.write([[CLOCK, new TextEncoder().encode(String(offsetMs))]]);
    this.#savedOffsetMs = offsetMs;
  }

  async #closeRows(): Promise<void> {
    const rows = this.#rows;
    this.#rows = undefined;
    try {
      await rows?.close();
    } catch {
      // Every write has had its own result.
    }
  }

  #notice(notice: Notice): void {
    if (notice.notice.case === "maintainMs") this.#schedule(Number(notice.notice.value));
    else this.around.notify(notice);
  }

  #schedule(dueMs: number): void {
    this.#dueMs = Math.min(this.#dueMs, dueMs);
    clearTimeout(this.#timer);
    if (this.#maintaining || this.#isClosed) return;
    this.#timer = setTimeout(() => this.#maintain(), Math.min(Math.max(this.#dueMs - this.#now(), 0), LONGEST_WAIT_MS));
  }

  /** Replaces a run that has not ended. */
  async #maintain(): Promise<void> {
    clearTimeout(this.#timer);
    this.#maintaining?.abort();
    const [run, welcome] = [new AbortController(), this.#welcome];
    this.#maintaining = run;
    this.#dueMs = Infinity;
    let dueMs: number;
    try {
      const connected = !!welcome && welcome !== this.#announced;
      const request = { online: !!welcome, connected, retentionMs: welcome?.retentionMs };
      dueMs = Number((await ask(await this.need(), Driver.method.maintain, request, run.signal)).dueMs) || Infinity;
      if (welcome) await this.#saveOffset();
      this.#announced = welcome;
      this.#maintainFailures = 0;
      if (dueMs > this.#now() + RESTART_MS.longest) this.#failures = 0;
    } catch (error) {
      if (run.signal.aborted) return;
      if (!refusalOf(error).retryable) this.around.report(refusalOf(error));
      dueMs =
        this.#now() + Math.min(MAINTAIN_AGAIN_MS.first * 2 ** this.#maintainFailures++, MAINTAIN_AGAIN_MS.longest);
    }
    if (this.#maintaining !== run) return;
    this.#maintaining = undefined;
    this.#schedule(dueMs);
  }
}
