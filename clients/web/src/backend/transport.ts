// Single attempts of calls (by the Connect protocol) and of file requests, over kept connections to the gateways.

import {
  type ClientRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
  Agent as PlainAgent,
  request as plain,
} from "node:http";
import { Agent as SecureAgent, request as secure } from "node:https";
import type { DescMethod } from "@bufbuild/protobuf";
import { describe, failure, refusal } from "../error.js";
import { RetryBudget } from "../session/retry-budget.js";
import { CallError, type ConnectError, disconnected, refused, refusedTransfer } from "./errors.js";
import { createPools, type Pool, type Slots } from "./slots.js";

const MAX_RESPONSE_BYTES = 64 << 20;
const ENVELOPE_BYTES = 5;
const END_OF_STREAM = 2;

export interface Attempt {
  gateway: number;
  token: string;
  /** How long the gateway may send nothing. */
  timeoutMs: number;
  signal?: AbortSignal;
}

export interface AttemptInfo {
  /** Such as `stentor.v1.Messages/Send`, or `PATCH /files`. */
  readonly method: string;
  /** The gateway's URL. */
  readonly gateway: string;
  /** Add headers here. Those of the SDK cannot be replaced. */
  readonly headers: Record<string, string>;
}

/** Runs before each attempt. A function that it returns runs after the attempt, with its error if it has failed. */
// biome-ignore lint/suspicious/noConfusingVoidType: a hook without `return` has the type void
export type AttemptHook = (attempt: AttemptInfo) => void | ((error?: CallError) => void);

export interface FileRequest {
  verb: string;
  path: string;
  headers?: Record<string, string>;
  body?: Uint8Array;
}

export interface FileResponse {
  status: number;
  headers: IncomingHttpHeaders;
  body: Uint8Array;
}

interface HttpRequest extends FileRequest {
  /** As the hook gets it. */
  name: string;
  /** Throws if the response is a refusal. `body` reads its JSON. */
  check(response: IncomingMessage, body: () => Promise<ConnectError | undefined>): Promise<void>;
}

export class Transport {
  readonly urls: string[];
  /** The gateway that gets the next attempt. */
  current = 0;
  readonly pools: Record<Pool, Slots>;
  readonly #onAttempt: AttemptHook | undefined;
  readonly #budgets: RetryBudget[] = [];
  readonly #plain = new PlainAgent({ keepAlive: true, timeout: 5_000 });
  readonly #secure: SecureAgent;

  constructor(urls: string[], ca: string | undefined, maxCalls: number | undefined, onAttempt?: AttemptHook) {
    const bad = urls.find((url) => !/^https?:\/\//.test(url) || !URL.canParse(url));
    if (urls.length === 0 || bad !== undefined) throw failure("MALFORMED", "a gateway's URL is https://HOST:PORT");
    if (maxCalls !== undefined && (!Number.isInteger(maxCalls) || maxCalls < 1))
      throw failure("MALFORMED", "`maxConcurrentCalls` must be 1 or more");
    this.pools = createPools(maxCalls);
    this.#onAttempt = onAttempt;
    this.urls = urls.map((url) => url.replace(/\/+$/, ""));
    this.#secure = new SecureAgent({ keepAlive: true, timeout: 5_000, ca });
  }

  /** Each gateway has its own, so that a silent one does not delay the retries at another. */
  budget(gateway: number = this.current): RetryBudget {
    this.#budgets[gateway] ??= new RetryBudget();
    return this.#budgets[gateway];
  }

  /** Concurrent calls that fail at one gateway move on by one, not by one each. */
  leave(gateway: number): void {
    if (this.current === gateway) this.current = (gateway + 1) % this.urls.length;
  }

  async unary(attempt: Attempt, method: DescMethod, request: Uint8Array): Promise<Uint8Array> {
    return await whole(this.#traced(attempt, rpc(method, "application/proto", request), (chunks) => chunks));
  }

  async file(attempt: Attempt, request: FileRequest): Promise<FileResponse> {
    let head = { status: 0, headers: {} };
    const check: HttpRequest["check"] = async ({ statusCode: status = 0, headers }, body) => {
      if (status >= 300 && status !== 416) throw refusedTransfer(status, await body(), headers);
      head = { status, headers };
    };
    const headers = { ...request.headers, "tus-resumable": "1.0.0" };
    const body = await whole(
      this.#traced(attempt, { ...request, name: `${request.verb} /files`, headers, check }, (chunks) => chunks),
    );
    return { ...head, body };
  }

  /** The messages of a server stream. It returns only if the server has ended the stream without an error. */
  stream(attempt: Attempt, method: DescMethod, request: Uint8Array): AsyncGenerator<Uint8Array> {
    const head = Buffer.alloc(ENVELOPE_BYTES);
    head.writeUInt32BE(request.length, 1);
    return this.#traced(attempt, rpc(method, "application/connect+proto", Buffer.concat([head, request])), messages);
  }

  /** Runs the hook around one request. `parse` runs within it, since a stream's error comes in its body. */
  async *#traced(
    attempt: Attempt,
    request: HttpRequest,
    parse: (chunks: AsyncIterable<Buffer>) => AsyncIterable<Buffer>,
  ): AsyncGenerator<Buffer> {
    const headers = {};
    const onEnd = this.#onAttempt?.({ method: request.name, gateway: this.urls[attempt.gateway] ?? "", headers });
    let failed: CallError | undefined;
    try {
      yield* parse(this.#exchange(attempt, { ...request, headers: { ...headers, ...request.headers } }));
    } catch (error) {
      if (error instanceof CallError) failed = error;
      throw error;
    } finally {
      if (typeof onEnd === "function") onEnd(failed);
    }
  }

  #open({ gateway, token, signal }: Attempt, { verb, path, headers }: HttpRequest): ClientRequest {
    const bearer = String(token).trim();
    if (/[^!-~]/.test(bearer))
      throw new CallError(refusal("UNAUTHENTICATED", "the token has characters that no token has"));
    const url = `${this.urls[gateway]}${path}`;
    const options = { method: verb, headers: { ...headers, authorization: `Bearer ${bearer}` }, signal };
    try {
      return url.startsWith("https:")
        ? secure(url, { ...options, agent: this.#secure })
        : plain(url, { ...options, agent: this.#plain });
    } catch (error) {
      throw new CallError(refusal("MALFORMED", describe(error)), false, error);
    }
  }

  async *#exchange(attempt: Attempt, sent: HttpRequest): AsyncGenerator<Buffer> {
    const { timeoutMs } = attempt;
    const request = this.#open(attempt, sent);
    // Worker platforms report no socket, so any request may have arrived there.
    let isConnected = true;
    request.once("socket", (socket) => {
      if (request.reusedSocket) return;
      isConnected = false;
      socket.once(request.protocol === "https:" ? "secureConnect" : "connect", () => (isConnected = true));
    });
    // Only the time spent waiting for the gateway counts, not that of a slow reader.
    const inTime = async <T>(waiting: Promise<T>): Promise<T> => {
      const timer = setTimeout(() => request.destroy(new Error(`no response within ${timeoutMs} ms`)), timeoutMs);
      try {
        return await waiting;
      } catch (error) {
        throw disconnected(error, isConnected);
      } finally {
        clearTimeout(timer);
      }
    };
    const response = await inTime(
      new Promise<IncomingMessage>((resolve, reject) => {
        request.on("response", resolve).on("error", reject).end(sent.body);
      }),
    );
    try {
      await sent.check(response, async () => json<ConnectError>(await inTime(whole(response))));
      const chunks = response[Symbol.asyncIterator]();
      for (let next = await inTime(chunks.next()); !next.done; next = await inTime(chunks.next())) yield next.value;
    } finally {
      if (!response.readableEnded) request.destroy();
    }
  }
}

function rpc(method: DescMethod, contentType: string, body: Uint8Array): HttpRequest {
  const name = `${method.parent.typeName}/${method.name}`;
  const check: HttpRequest["check"] = async ({ statusCode = 0, headers }, error) => {
    if (statusCode !== 200) throw refused(statusCode, await error(), headers["retry-after"]);
    if (!headers["content-type"]?.startsWith(contentType)) throw damaged("the response is not of the API");
  };
  const headers = { "content-type": contentType, "connect-protocol-version": "1" };
  return { name, verb: "POST", path: `/${name}`, headers, body, check };
}

/** Unpacks Connect's envelopes. */
async function* messages(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let rest = Buffer.alloc(0);
  for await (const chunk of chunks) {
    rest = Buffer.concat([rest, chunk]);
    while (rest.length >= ENVELOPE_BYTES) {
      const end = ENVELOPE_BYTES + rest.readUInt32BE(1);
      if (end > MAX_RESPONSE_BYTES) throw damaged("the response is too large");
      if (rest.length < end) break;
      const [flags, message] = [rest.readUInt8(0), rest.subarray(ENVELOPE_BYTES, end)];
      rest = rest.subarray(end);
      if (flags & END_OF_STREAM) {
        const last = json<{ error?: ConnectError; metadata?: Record<string, string[]> }>(message);
        if (last?.error) throw refused(503, last.error, last.metadata?.["retry-after"]?.[0]);
        return;
      }
      yield message;
    }
  }
  throw disconnected("the stream was cut", true);
}

export function damaged(message: string): CallError {
  return new CallError(refusal("DAMAGED", message), true);
}

async function whole(chunks: AsyncIterable<Buffer>): Promise<Buffer> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of chunks) {
    bytes += chunk.length;
    if (bytes > MAX_RESPONSE_BYTES) throw damaged("the response is too large");
    parts.push(chunk);
  }
  return Buffer.concat(parts);
}

function json<T>(bytes: Buffer): T | undefined {
  try {
    return JSON.parse(bytes.toString());
  } catch {
    return undefined;
  }
}
