// The requests for one file: which gateway gets them, their token, and their retries.

import { base64Encode } from "@bufbuild/protobuf/wire";
import type { Core } from "../core.js";
import { describe, failure, refusal, StentorError } from "../error.js";
import { browserHttp, type HttpRequest, type HttpResponse } from "./http.js";

export type FileClient = Pick<Core, "endpoint" | "call" | "on" | "status">;

export interface TransferOptions {
  /** Cancels the transfer, which then rejects with `CANCELLED`. */
  signal?: AbortSignal;
  /** How long failed requests are retried without any progress; 120,000 ms. */
  retryMs?: number;
  /** Called before each retry, with the cause. */
  onRetry?(error: StentorError): void;
}

/** A request that moves no byte for so long is retried. */
const STALL_MS = 20_000;
/** The same once its body is written, which may still be in the network's buffers. */
const RESPONSE_MS = 60_000;
/** The response to the last byte waits for the scanner, which has 5 minutes by default. */
const SCAN_MS = 330_000;
const OF_TOKENS = ["TOKEN_EXPIRED", "TOKEN_REVOKED"];

/** The path of a file below a gateway's base URL. */
export function pathOf(conversation: string, id: string): string {
  return `files/${base64Encode(new TextEncoder().encode(conversation), "url")}.${encodeURIComponent(id)}`;
}

export class Transfer {
  /** All bytes are written, so the gateway may be inspecting the file. */
  awaitsScan = false;
  #token: string | undefined;
  #gateway: string | undefined;
  #failures = 0;
  #failingSince: number | undefined;

  constructor(
    private readonly client: FileClient,
    private readonly options: TransferOptions,
  ) {}

  /** The server has stored more bytes, so the time for retries starts again. */
  progressed(): void {
    this.#failures = 0;
    this.#failingSince = undefined;
  }

  /** Runs `attempt` until it succeeds, fails for good, or `retryMs` pass without progress. */
  async retry<Result>(attempt: () => Promise<Result>): Promise<Result> {
    const { retryMs = 120_000, onRetry } = this.options;
    for (;;) {
      try {
        this.#throwIfEnded();
        return await attempt();
      } catch (error) {
        this.#throwIfEnded();
        this.#failingSince ??= performance.now();
        // A full quota is retryable, but waiting does not help.
        const mayPass = error instanceof StentorError && error.retryable && error.reason !== "STORAGE_QUOTA";
        if (!mayPass || performance.now() - this.#failingSince >= retryMs) throw error;
        onRetry?.(error);
      }
      const { urls } = this.client.endpoint;
      this.#gateway = urls[(urls.indexOf(this.#gateway ?? "") + 1) % urls.length];
      const waitMs = Math.min(100 * 2 ** this.#failures++, 3_000) * (0.5 + Math.random() / 2);
      await new Promise((resolve) => setTimeout(resolve, waitMs));
    }
  }

  /** One request, repeated once with a fresh token if its token is too old. Throws unless the status is 2xx. */
  async request(method: string, path: string, more: Partial<HttpRequest> = {}): Promise<HttpResponse> {
    for (let isRepeated = false; ; isRepeated = true) {
      const response = await this.#send(method, path, more);
      if (response.status < 300) return response;
      const error = await errorOf(response);
      if (isRepeated || !OF_TOKENS.includes(error.reason)) throw error;
      this.#token = undefined;
    }
  }

  async #send(
    method: string,
    path: string,
    { headers, body, onProgress }: Partial<HttpRequest>,
  ): Promise<HttpResponse> {
    const { urls, token, http = browserHttp } = this.client.endpoint;
    this.#gateway ??= urls[0];
    const stop = new AbortController();
    const abort = (): void => stop.abort();
    let timer: ReturnType<typeof setTimeout> | undefined;
    // The session notices a changed network or a dead gateway long before this request would.
    const wasOnline = this.client.status.state === "online";
    const unlisten = this.client.on("status", ({ state }) => {
      if (state === "closed" || (state === "offline" && wasOnline && this.awaitsScan)) abort();
    });
    const expect = (ms: number): void => {
      clearTimeout(timer);
      timer = setTimeout(abort, ms);
    };
    this.options.signal?.addEventListener("abort", abort);
    try {
      this.#token ??= await token();
      this.#throwIfEnded();
      expect(this.awaitsScan ? SCAN_MS : STALL_MS);
      return await http({
        method,
        url: `${this.#gateway}/${path}`,
        headers: { ...headers, authorization: `Bearer ${this.#token}`, "tus-resumable": "1.0.0" },
        body,
        signal: stop.signal,
        onProgress: (bytes) => {
          onProgress?.(bytes);
          expect(this.awaitsScan ? SCAN_MS : bytes === body?.size ? RESPONSE_MS : STALL_MS);
        },
      });
    } catch (error) {
      if (error instanceof StentorError) throw error;
      const [reason, cause] = stop.signal.aborted ? ["TIMEOUT", "no response"] : ["UNAVAILABLE", describe(error)];
      throw new StentorError(refusal(reason, `${this.#gateway}: ${cause}`, true));
    } finally {
      clearTimeout(timer);
      unlisten();
      this.options.signal?.removeEventListener("abort", abort);
    }
  }

  #throwIfEnded(): void {
    const { status } = this.client;
    if (this.options.signal?.aborted) throw failure("CANCELLED", "the transfer was cancelled");
    if (status.state === "closed") throw new StentorError(status.refusal);
  }
}

/** The reasons of responses that name none, such as those of a proxy or of a gateway without files. */
const BY_STATUS: Record<number, string> = { 404: "NOT_BUILT", 405: "NOT_BUILT", 413: "BODY_TOO_LARGE" };

async function errorOf({ status, header, body }: HttpResponse): Promise<StentorError> {
  const retryable = [408, 409, 423, 429].includes(status) || (status >= 500 && status !== 501);
  const reason = header("stentor-reason") ?? BY_STATUS[status] ?? (retryable ? "UNAVAILABLE" : "MALFORMED");
  const message = await body
    .text()
    .then((json) => String(JSON.parse(json).message ?? ""))
    .catch(() => "");
  const isFinal = /^(FILE_|TOO_MANY_|DAMAGED)/.test(reason);
  return new StentorError(refusal(reason, message || `HTTP status ${status}: ${reason}`, retryable && !isFinal));
}
