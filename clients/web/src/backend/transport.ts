// Single attempts by the Connect protocol, over kept connections to the gateways.

import { type IncomingMessage, Agent as PlainAgent, request as plain } from "node:http";
import { Agent as SecureAgent, request as secure } from "node:https";
import type { DescMethod } from "@bufbuild/protobuf";
import { failure, refusal } from "../error.js";
import { RetryBudget } from "../session/retry-budget.js";
import { CallError, type ConnectError, disconnected, refused } from "./errors.js";

const MAX_RESPONSE_BYTES = 64 << 20;
const ENVELOPE_BYTES = 5;
const END_OF_STREAM = 2;

export interface Attempt {
  gateway: number;
  method: DescMethod;
  token: string;
  request: Uint8Array;
  /** How long the gateway may send nothing. */
  timeoutMs: number;
  signal?: AbortSignal;
}

export class Transport {
  readonly urls: string[];
  /** The gateway that gets the next attempt. */
  current = 0;
  readonly #budgets: RetryBudget[] = [];
  readonly #plain = new PlainAgent({ keepAlive: true, timeout: 5_000 });
  readonly #secure: SecureAgent;

  constructor(urls: string[], ca: string | undefined) {
    const bad = urls.find((url) => !/^https?:\/\//.test(url) || !URL.canParse(url));
    if (urls.length === 0 || bad !== undefined) throw failure("MALFORMED", "a gateway's URL is https://HOST:PORT");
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

  async unary(attempt: Attempt): Promise<Uint8Array> {
    return await whole(this.#post(attempt, "application/proto", attempt.request));
  }

  /** The messages of a server stream. It returns only if the server has ended the stream without an error. */
  async *stream(attempt: Attempt): AsyncGenerator<Uint8Array> {
    const head = Buffer.alloc(ENVELOPE_BYTES);
    head.writeUInt32BE(attempt.request.length, 1);
    let rest = Buffer.alloc(0);
    for await (const chunk of this.#post(
      attempt,
      "application/connect+proto",
      Buffer.concat([head, attempt.request]),
    )) {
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

  async *#post(attempt: Attempt, contentType: string, body: Uint8Array): AsyncGenerator<Buffer> {
    const { gateway, method, timeoutMs, signal } = attempt;
    const token = String(attempt.token).trim();
    if (/[^!-~]/.test(token))
      throw new CallError(refusal("UNAUTHENTICATED", "the token has characters that no token has"));
    const url = `${this.urls[gateway]}/${method.parent.typeName}/${method.name}`;
    const isSecure = url.startsWith("https:");
    const headers = { authorization: `Bearer ${token}`, "content-type": contentType, "connect-protocol-version": 1 };
    const options = { method: "POST", headers, signal, agent: isSecure ? this.#secure : this.#plain };
    const request = (isSecure ? secure : plain)(url, options);
    let isConnected = false;
    request.once("socket", (socket) => {
      if (request.reusedSocket) isConnected = true;
      else socket.once(isSecure ? "secureConnect" : "connect", () => (isConnected = true));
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
        request.on("response", resolve).on("error", reject).end(body);
      }),
    );
    try {
      if (response.statusCode !== 200) {
        const error = json<ConnectError>(await inTime(whole(response)));
        throw refused(response.statusCode ?? 0, error, response.headers["retry-after"]);
      }
      if (!response.headers["content-type"]?.startsWith(contentType)) throw damaged("the response is not of the API");
      const chunks = response[Symbol.asyncIterator]();
      for (let next = await inTime(chunks.next()); !next.done; next = await inTime(chunks.next())) yield next.value;
    } finally {
      if (!response.readableEnded) request.destroy();
    }
  }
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
