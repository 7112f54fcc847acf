// Keeps this device listed in a call, and fetches new credentials for its media.

import type { Client } from "../client.js";
import { Calls, type JoinCallResponse } from "../gen/stentor/v1/api_pb.js";

const RETRY_MS = 1_000;
/** What a page that closes leaves of its lease: enough to reload and join again. */
const CLOSING_MS = 10_000;
const OVER = ["CALL_ENDED", "NOT_IN_CALL", "NOT_A_PARTICIPANT", "UNKNOWN_CONVERSATION"];

export interface LeaseListener {
  renewed(access: JoinCallResponse): void;
  /** The server no longer lists this device. */
  lost(): void;
}

export class Lease {
  #timer: ReturnType<typeof setTimeout> | undefined;
  #untilMs = 0;
  #isRenewing = false;
  #renewsAgain = false;
  #isClosed = false;
  readonly #off: () => void;

  constructor(
    private readonly client: Client,
    private readonly request: { conversation: string; call: bigint; joinedSeq: bigint },
    private readonly renewAfterMs: number,
    private readonly listener: LeaseListener,
  ) {
    this.#extend();
    // A gateway removes a revoked device only from the calls that its own session has joined or renewed.
    this.#off = client.on("status", (status) => status.state === "online" && !status.upToDate && this.renew());
  }

  /** By this device's clock. The server may be unreachable for everybody. */
  get isOverdue(): boolean {
    return Date.now() > this.#untilMs;
  }

  renew(): void {
    if (this.#isClosed) return;
    this.#renewsAgain = this.#isRenewing;
    if (!this.#isRenewing) void this.#renew();
  }

  /** The page goes away, perhaps to come back. The others then need not wait for the whole lease. */
  shorten(): void {
    const leaseMs = Math.min(CLOSING_MS, 3 * this.renewAfterMs);
    this.client.call(Calls.method.renew, { ...this.request, leaseMs }).catch(() => {});
    // It runs only if the browser restores the page.
    this.#schedule(RETRY_MS);
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#off();
  }

  async #renew(): Promise<void> {
    this.#isRenewing = true;
    const result = await this.client.call(Calls.method.renew, this.request).catch((error: Error) => error);
    this.#isRenewing = false;
    if (this.#isClosed) return;
    if (!(result instanceof Error)) {
      this.#extend();
      if (this.#renewsAgain) this.renew();
      this.listener.renewed(result);
    } else if (OVER.includes(Object(result).reason)) {
      this.listener.lost();
    } else {
      // This refusal is only about the token for LiveKit.
      if (Object(result).reason === "MEDIA_UNAVAILABLE") this.#extend();
      this.#schedule(RETRY_MS * (1 + Math.random()));
    }
  }

  #extend(): void {
    this.#untilMs = Date.now() + 3 * this.renewAfterMs;
    this.#schedule(this.renewAfterMs);
  }

  #schedule(delayMs: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.renew(), Math.max(delayMs, RETRY_MS / 2));
  }
}
