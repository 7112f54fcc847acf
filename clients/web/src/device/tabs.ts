// Several tabs as one device. The tab that holds a Web Lock runs it, and the others reach it by a BroadcastChannel. When that tab
// closes, the lock goes to the next one; when it is frozen, a tab that somebody looks at takes the lock from it.

import { randomId } from "../numbers.js";
import type { Command, Notice, Port } from "./messages.js";

const CHECK_MS = 1_000;
/** Checks in a row without an answer. Not a time: a tab that has slept has not listened. */
const SILENT_CHECKS = 4;
/** These end one tab's run. The next tab may have a better token. */
const OF_ONE_TAB = ["CLOSED", "TOKEN_EXPIRED", "TOKEN_REVOKED", "UNAUTHENTICATED"];

/** One run of the device. Of two, the later one counts. */
interface Run {
  id: string;
  since: number;
  hasOutbox?: boolean;
}

type Letter =
  | { type: "check" }
  | { type: "running"; run: Run }
  | { type: "command"; run: string; command: Command }
  | { type: "notice"; run: string; notice: Notice };

export interface Tab {
  /** Of its client. */
  id: string;
  hasOutbox: boolean;
  start(tell: (notice: Notice) => void): Port;
  /** There is a device, or another one: it knows nothing of what was posted before. */
  attached(): void;
  notice(notice: Notice): void;
}

export function hasTabs(): boolean {
  return "document" in globalThis && !!navigator.locks;
}

export class Tabs implements Port {
  readonly #channel: BroadcastChannel;
  readonly #timer = setInterval(() => this.#check(), CHECK_MS);
  /** Ends this tab's hold of the device's lock, or its wait for it. */
  #turn = new AbortController();
  readonly #closed = new AbortController();
  /** The device, while it runs here. */
  #device: Port | undefined;
  #run: Run | undefined;
  #silent = 0;
  /** No other tab has shown itself. Copying every event into the channel would double the cost of a backlog. */
  #isAlone = true;
  /** Clients whose end is waited for. */
  readonly #clients = new Set<string>();

  constructor(
    private readonly name: string,
    private readonly tab: Tab,
  ) {
    this.#channel = new BroadcastChannel(name);
    this.#channel.onmessage = ({ data }) => this.#read(data);
    // Held as long as the tab lives, so that the device hears also of one that has crashed.
    navigator.locks.request(`${name}/${tab.id}`, () => aborted(this.#closed.signal)).catch(() => {});
    this.#queueUp(false);
    this.#write({ type: "check" });
  }

  post(command: Command): void {
    if (this.#device) this.#device.post(command);
    else if (this.#run) this.#write({ type: "command", run: this.#run.id, command });
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    this.#channel.onmessage = null;
    if (this.#device) await this.#device.close();
    this.#closed.abort();
    this.#turn.abort();
    this.#channel.close();
  }

  #write(letter: Letter): void {
    if (!this.#closed.signal.aborted) this.#channel.postMessage(letter);
  }

  #queueUp(steal: boolean): void {
    this.#turn.abort();
    this.#turn = new AbortController();
    const { signal } = this.#turn;
    const lead = (): Promise<void> => {
      if (!signal.aborted) this.#lead();
      return aborted(signal);
    };
    navigator.locks.request(this.name, steal ? { steal } : { signal }, lead).catch((error: DOMException) => {
      if (signal.aborted) return;
      // Anything else: the page may not use locks, as in a sandbox. Then it is a device by itself.
      if (error.name === "AbortError") this.#stepDown();
      else if (!this.#device) this.#lead();
    });
  }

  #lead(): void {
    const since = Math.max(Date.now(), (this.#run?.since ?? 0) + 1);
    const run = { id: randomId(), since, hasOutbox: this.tab.hasOutbox };
    this.#run = run;
    this.#device = this.tab.start((notice) => {
      const reason = endOf(notice);
      const tell = (): void => {
        if (this.#run !== run) return;
        if (reason ? !OF_ONE_TAB.includes(reason) : !this.#isAlone)
          this.#write({ type: "notice", run: run.id, notice });
        this.tab.notice(notice);
      };
      // A tab that thaws may hear from the gateway that it is superseded before it hears that its lock was taken.
      if (reason === "SESSION_SUPERSEDED") setTimeout(tell, CHECK_MS);
      else tell();
    });
    this.#write({ type: "running", run });
    this.tab.attached();
  }

  #stepDown(): void {
    this.#run = undefined;
    void this.#device?.close();
    this.#device = undefined;
    this.#silent = 0;
    this.#queueUp(false);
    this.#write({ type: "check" });
  }

  #check(): void {
    if (this.#device || document.hidden) return;
    if (++this.#silent <= SILENT_CHECKS) {
      this.#write({ type: "check" });
      return;
    }
    this.#silent = 0;
    this.#isAlone = false;
    this.#queueUp(true);
  }

  #read(letter: Letter): void {
    const run = this.#run;
    this.#isAlone = false;
    if (letter.type === "running") {
      this.#follow(letter.run);
    } else if (letter.type === "check") {
      if (this.#device && run) this.#write({ type: "running", run });
    } else if (letter.type === "notice" && (letter.run === run?.id || endOf(letter.notice) === "SIGNED_OUT")) {
      this.tab.notice(letter.notice);
    } else if (letter.run === run?.id && letter.type === "command" && this.#device) {
      if (letter.command.type === "wishes") this.#awaitEnd(letter.command.client);
      this.#device.post(letter.command);
    }
  }

  #follow(run: Run): void {
    if (run.id === this.#run?.id) this.#silent = 0;
    if (this.#run && run.since <= this.#run.since) return;
    if (this.#device) this.#stepDown();
    this.#silent = 0;
    if (this.tab.hasOutbox && !run.hasOutbox) {
      // That device cannot send changes or uploads, so this tab takes over. Without the id, no command reaches it meanwhile.
      this.#run = { ...run, id: "" };
      this.#queueUp(true);
      return;
    }
    this.#run = run;
    this.tab.attached();
  }

  #awaitEnd(client: string): void {
    if (this.#clients.has(client)) return;
    this.#clients.add(client);
    const ended = (): void => {
      this.#clients.delete(client);
      this.#device?.post({ type: "wishes", client });
    };
    navigator.locks
      .request(`${this.name}/${client}`, { signal: this.#closed.signal, mode: "shared" }, ended)
      .catch(() => {});
  }
}

/** Why the device has ended, if the notice tells that. */
function endOf(notice: Notice): string {
  return notice.type === "status" && notice.status.state === "closed" ? notice.status.refusal.reason : "";
}

function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => (signal.aborted ? resolve() : signal.addEventListener("abort", () => resolve())));
}
