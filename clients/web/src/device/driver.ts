// Gives a session its connections and its clock: dials, reconnects with backoff, and moves over when a gateway goes away.

import { describe, refusal, StentorError } from "../error.js";
import type { Refusal } from "../gen/stentor/v1/event_pb.js";
import { blameClock, classify, diagnose, type Failure } from "../link/diagnose.js";
import type { Dialer } from "../link/dialer.js";
import type { Link } from "../link/link.js";
import { randomBytes } from "../numbers.js";
import { type ClientOptions, type Status, tokenOf, urlsOf } from "../options.js";
import { BACKGROUND, FOREGROUND, type Session } from "../session/session.js";
import type { Output } from "../session/types.js";
import { expiryOf } from "../token.js";
import { Renewal } from "./renewal.js";

const FIRST_WAIT_MS = 200;
const HANGS_MS = 2_000;
const LONGEST_WAIT_MS = { foreground: 5_000, background: 30_000 };
/** A connection that has lasted so long was a good one: the backoff begins anew. */
const STEADY_MS = 10_000;
/** While attempts fail, their cause is looked for at most so often. */
const DIAGNOSE_EVERY_MS = 10_000;
const SHAKY = { ...FOREGROUND, silentMs: BACKGROUND.silentMs };
/** After these, a fresh token may be good. */
const OF_OLD_TOKENS = ["TOKEN_EXPIRED", "TOKEN_REVOKED"];
const PAUSED: Status = { state: "offline", reason: "PAUSED", cause: "the client is paused", retryAtMs: Infinity };

export function now(): number {
  return Math.floor(performance.now());
}

interface Dialed {
  link: Link;
  token: string;
}

export interface Listener {
  output(output: Output): void;
  status(status: Status): void;
}

export class Driver {
  status: Status = { state: "connecting" };
  foreground = false;
  readonly #nonce = randomBytes(16);
  #link: Link | undefined;
  /** The next connection, while sends finish on the one that goes away. */
  #spare: Dialed | undefined;
  #dialingSince: number | undefined;
  #isDue = false;
  #failures = 0;
  /** Why there is no connection. */
  #failure: Failure | undefined;
  /** The last search for the cause of failed attempts; without a `failure` while it runs. */
  #diagnosis: { at: number; failure?: Failure } | undefined;
  #token = "";
  #renewal: Renewal | undefined;
  #isPaused = false;
  /** When the gateway first spoke on this connection. */
  #heardAt: number | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #retry: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly session: Session,
    private readonly dialer: Dialer,
    private readonly options: ClientOptions,
    private readonly listener: Listener,
  ) {}

  get #isClosed(): boolean {
    return this.status.state === "closed";
  }

  get #isStopped(): boolean {
    return this.#isClosed || this.#isPaused;
  }

  /** Connects now if there is no connection, and checks the one that there is. */
  wake(): void {
    this.session.ping(now());
    if (this.#link) return;
    // Failures, and an attempt that hangs, were of the network before.
    this.#failures = 0;
    if (this.#diagnosis?.failure) this.#diagnosis.at = -Infinity;
    if (this.#dialingSince !== undefined && now() - this.#dialingSince > HANGS_MS) this.dialer.stop();
    void this.#dial();
  }

  /** The session was given something. Inputs of one turn are written together. */
  touch(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    queueMicrotask(() => {
      this.#isDue = false;
      this.#turn();
    });
  }

  close(refusal: Refusal): void {
    if (!this.#isClosed) this.#disconnect({ state: "closed", refusal });
  }

  /** While it is paused, it has no connection and no timer. */
  setPaused(isPaused: boolean): void {
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    if (isPaused) this.#disconnect(PAUSED);
    else this.wake();
  }

  #disconnect(status: Status): void {
    this.#link?.write(this.session.lastWords());
    this.#hangUp();
    this.#spare?.link.close();
    this.#spare = this.#failure = undefined;
    this.dialer.stop();
    clearTimeout(this.#retry);
    this.#tell(status);
  }

  #tell(status: Status): void {
    if (this.#isClosed) return;
    this.status = status;
    this.listener.status(status);
  }

  /** Connections that end early may be slow ones, which were given up too soon. */
  #setPatience(): void {
    const isShaky = this.#failures > 2 && !this.#isSteady();
    const watched = isShaky ? SHAKY : FOREGROUND;
    this.session.patience = this.foreground ? watched : this.session.backgroundPatience;
  }

  #isSteady(): boolean {
    return this.#heardAt !== undefined && now() - this.#heardAt > STEADY_MS;
  }

  async #dial(): Promise<void> {
    if (this.#dialingSince !== undefined || this.#spare || this.#isStopped) return;
    this.#dialingSince = now();
    clearTimeout(this.#retry);
    if (!this.#link) this.#tell({ state: "connecting", ...this.#failure });
    let dialed: Dialed;
    let token: string | undefined;
    try {
      token = await tokenOf(this.options);
      if (this.#isStopped) return;
      dialed = { token, link: await this.dialer.dial() };
    } catch (error) {
      if (error instanceof StentorError) this.close(refusal(error.reason, error.message));
      else if (token === undefined) this.#dialLater({ reason: "NO_TOKEN", cause: describe(error) });
      else this.#dialLater(this.#explain(describe(error)));
      return;
    } finally {
      this.#dialingSince = undefined;
    }
    if (this.#isStopped) {
      dialed.link.close();
    } else if (this.#link) {
      this.#spare = dialed;
      this.session.leave(now());
    } else {
      this.#adopt(dialed);
    }
    this.touch();
  }

  /** Why an attempt has failed, as far as that is known now. A page finds out more without delaying the next attempt. */
  #explain(cause: string): Failure {
    if (!("location" in globalThis)) return classify(cause);
    const last = this.#diagnosis;
    const isDue = !last || (last.failure && now() - last.at > DIAGNOSE_EVERY_MS);
    // One of several gateways may fail without any cause on this side.
    if (isDue && !this.#link && this.#failures + 1 >= this.dialer.gateways) void this.#diagnose();
    return this.#diagnosis?.failure ?? this.#failure ?? { reason: "CONNECTION_LOST", cause };
  }

  async #diagnose(): Promise<void> {
    const diagnosis: { at: number; failure?: Failure } = { at: now() };
    this.#diagnosis = diagnosis;
    diagnosis.failure = await diagnose(urlsOf(this.options)[0] as string);
    const { status } = this;
    if (this.#diagnosis !== diagnosis || (status.state !== "offline" && status.state !== "connecting")) return;
    this.#failure = diagnosis.failure;
    this.#tell({ ...status, ...diagnosis.failure });
  }

  #dialLater(failure: Failure): void {
    if (this.#isStopped) return;
    this.#failure = failure;
    // The wait grows once all gateways have had their turn.
    const round = Math.floor(this.#failures++ / this.dialer.gateways);
    const longest = LONGEST_WAIT_MS[this.foreground ? "foreground" : "background"];
    const wait = Math.round(Math.random() * Math.min(FIRST_WAIT_MS * 2 ** round, longest));
    clearTimeout(this.#retry);
    this.#retry = setTimeout(() => this.#dial(), wait);
    if (!this.#link) this.#tell({ state: "offline", ...failure, retryAtMs: Date.now() + wait });
  }

  #adopt({ link, token }: Dialed): void {
    clearTimeout(this.#retry);
    this.#link = link;
    this.#token = token;
    this.#diagnosis = undefined;
    link.onEnd = (why) => this.#lost(why);
    link.onBytes = (bytes) => {
      this.#heardAt ??= now();
      this.#turn(bytes);
    };
    this.session.connected(now(), token, this.#nonce);
    if (link.hasEnded) this.#lost("the gateway has closed the connection");
  }

  #startRenewal(clockOffsetMs: number): void {
    const listener = {
      requested: () => this.touch(),
      renewed: () => this.listener.output({ type: "renewed" }),
      needsConnection: () => void this.#dial(),
    };
    this.#renewal = new Renewal(this.options, this.session.requests, listener, expiryOf(this.#token), clockOffsetMs);
  }

  #hangUp(): void {
    clearTimeout(this.#timer);
    this.#renewal?.stop();
    this.#link?.close();
    this.#link = this.#heardAt = this.#renewal = undefined;
    this.session.disconnected();
  }

  #lost(cause: string, reason = "CONNECTION_LOST"): void {
    if (!this.#link) return;
    if (this.#heardAt === undefined) this.dialer.wasMute(this.#link);
    if (this.#isSteady()) this.#failures = 0;
    this.#hangUp();
    const spare = this.#spare;
    this.#spare = undefined;
    if (spare) this.#adopt(spare);
    else this.#dialLater({ reason, cause });
    this.touch();
  }

  #turn(bytes?: Uint8Array): void {
    const link = this.#link;
    this.#setPatience();
    try {
      if (bytes) this.session.receive(now(), bytes);
      this.session.tick(now());
    } catch (error) {
      this.#passOn();
      // Before the welcome, this is the gateway's reason for refusing the session.
      const reason = error instanceof StentorError && this.status.state !== "online" ? error.reason : undefined;
      if (link === this.#link) this.#lost(describe(error), reason);
    }
    this.#passOn();
    const out = this.session.write(now());
    if (out.length) this.#link?.write(out);
    if (this.session.outputs.length) this.touch();
    clearTimeout(this.#timer);
    if (this.#link) this.#timer = setTimeout(() => this.#turn(), Math.max(this.session.deadline - now(), 1));
  }

  #passOn(): void {
    for (let output = this.session.outputs.shift(); output && !this.#isClosed; output = this.session.outputs.shift()) {
      const link = this.#link;
      this.#renewal?.handle(output);
      if (output.type === "welcome" && link) {
        this.dialer.learn(link.url, output.welcome.gateways);
        const { gateway, app, user, device } = output.welcome;
        const identity = { app, user, device };
        const clockOffsetMs = Number(output.welcome.serverMs) - Date.now();
        this.#failure = undefined;
        this.#startRenewal(clockOffsetMs);
        this.#tell({
          state: "online",
          clockOffsetMs,
          gateway,
          url: link.url,
          transport: link.transport,
          upToDate: false,
          identity,
          encryption: output.welcome.encryption,
        });
      } else if (output.type === "upToDate" && this.status.state === "online") {
        const { delayed: _, ...status } = this.status;
        this.#tell({ ...status, upToDate: true });
      } else if (output.type === "delayed" && this.status.state === "online") {
        this.#tell({ ...this.status, delayed: output.conversations });
      } else if (output.type === "gateways" && link && output.gateways.length) {
        this.dialer.learn(link.url, output.gateways);
      } else if (output.type === "goAway") {
        void this.#dial();
      } else if (output.type === "leave") {
        this.#lost("the gateway is going away");
      } else if (output.type === "final") {
        const mayPass = OF_OLD_TOKENS.includes(output.refusal.reason) && typeof this.options.token === "function";
        const { reason = output.refusal.reason, cause = output.refusal.message } =
          blameClock(output.refusal, this.#token) ?? {};
        if (mayPass) this.#lost(cause, reason);
        else this.close({ ...output.refusal, message: cause });
      }
      this.listener.output(output);
    }
  }
}
