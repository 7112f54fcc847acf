// Replaces the token of a connection before it expires.

import { create } from "@bufbuild/protobuf";
import { Users } from "../gen/stentor/v1/api_pb.js";
import { type ClientOptions, tokenOf } from "../options.js";
import { callOf } from "../rpc.js";
import type { Requests } from "../session/requests.js";
import type { Output } from "../session/types.js";
import { expiryOf } from "../token.js";

const TICKET = "renewal";
/** A hidden tab runs its timers only once per minute. */
const MARGIN_MS = 120_000;
const WAIT_MS = { least: 250, most: 2 ** 31 - 1 };
/** The token has other rights, or the user is a guest. A new connection accepts it. */
const NEEDS_CONNECTION = ["PERMISSION_DENIED", "GUEST_READ_ONLY"];

export interface RenewalListener {
  /** The session has a request to write. */
  requested(): void;
  renewed(): void;
  needsConnection(): void;
}

/** Of one connection. Each attempt comes after half of the remaining time, so failures cause only a few. */
export class Renewal {
  /** Of the token that was last offered to the gateway. */
  #offeredMs = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isStopped = false;

  constructor(
    private readonly options: ClientOptions,
    private readonly requests: Requests,
    private readonly listener: RenewalListener,
    /** By the gateway's clock. */
    private expiresMs: number,
    private readonly clockOffsetMs: number,
  ) {
    if (typeof options.token === "function") this.#schedule();
  }

  handle(output: Output): void {
    if (output.type !== "response" || output.ticket !== TICKET) return;
    const { result } = output;
    if (result.case !== "refusal") {
      this.expiresMs = this.#offeredMs;
      this.#schedule();
      this.listener.renewed();
    } else if (NEEDS_CONNECTION.includes(result.value.reason)) this.listener.needsConnection();
    else this.#schedule();
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
    this.requests.cancel(TICKET);
  }

  #schedule(): void {
    const leftMs = this.expiresMs - this.clockOffsetMs - Date.now();
    const waitMs = Math.min(Math.max(leftMs - MARGIN_MS, leftMs / 2), WAIT_MS.most);
    if (waitMs >= WAIT_MS.least) this.#timer = setTimeout(() => this.#attempt(), waitMs);
  }

  async #attempt(): Promise<void> {
    const token = await tokenOf(this.options).catch(() => "");
    if (this.#isStopped) return;
    this.#offeredMs = expiryOf(token);
    if (!(this.#offeredMs > this.expiresMs)) return this.#schedule();
    const method = Users.method.renewToken;
    this.requests.push(callOf(method, create(method.input, { token })), TICKET);
    this.listener.requested();
  }
}
