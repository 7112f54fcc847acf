// The call of a queued change. It is retried until it has a result, or the server may have forgotten its client id.

import { Calls } from "../calls.js";
import { CLOSED } from "../device/device.js";
import type { Down, LayerContext, Up } from "../device/layer.js";
import type { Command } from "../device/messages.js";
import { refusal, StentorError } from "../error.js";
import { Messages } from "../gen/stentor/v1/api_pb.js";
import type { Refusal } from "../gen/stentor/v1/event_pb.js";
import { invoke } from "../rpc.js";
import type { Change } from "./changes.js";

const RETRY_DELAY_MS = 1_000;
const TIMEOUT_MS = 30_000;
/** The server keeps a client id for 24 hours. The margin is for the last attempt's way there. */
const DEDUP_WINDOW_MS = 24 * 3_600_000 - 300_000;
const TOO_OLD = refusal("DEDUP_WINDOW_PASSED", "the server no longer knows whether it has made this change");

export class ChangeCall {
  readonly #calls: Calls;
  #ended: Refusal | undefined;

  /** `ageMs` returns the time since the first attempt. */
  constructor(
    context: LayerContext,
    private readonly ageMs: () => number,
  ) {
    const post = (command: Command): boolean => {
      if (command.type === "request" && this.#endIfTooOld()) return false;
      context.down(command as Down);
      return true;
    };
    this.#calls = new Calls(post, context.options.timeoutMs ?? TIMEOUT_MS);
  }

  /** Every attempt has the same client id. Returns the seq of the event; 0 if nothing has changed. */
  async run({ type, request }: Change): Promise<bigint> {
    while (!this.#ended) {
      try {
        return (await invoke(this.#calls, Messages.method[type as "edit"], request as never)).seq;
      } catch (error) {
        if (this.#ended) break;
        if (!(error as StentorError).retryable) throw error;
        await new Promise((resolve) => setTimeout(resolve, RETRY_DELAY_MS));
      }
    }
    throw new StentorError(this.#ended, true);
  }

  up(notice: Up): void {
    if (notice.type === "response") this.#calls.answered(notice.ticket, notice.result);
    if (notice.type === "lost") this.#calls.lost(notice.ticket);
    if (notice.type === "welcome") this.#calls.clockOffsetMs = Number(notice.welcome.serverMs) - Date.now();
    // An attempt may have waited for this connection while the machine slept.
    if (notice.type === "status") this.#endIfTooOld();
  }

  end(why: Refusal = CLOSED): void {
    this.#ended ??= why;
    this.#calls.close(why);
  }

  #endIfTooOld(): boolean {
    if (this.ageMs() > DEDUP_WINDOW_MS) this.end(TOO_OLD);
    return !!this.#ended;
  }
}
