// What the local push services share: an HTTPS server on loopback, a record of requests, and the check of a JWT.

import { type KeyObject, verify } from "node:crypto";
import { createSecureServer, type Http2SecureServer, type Http2ServerRequest, type Http2Session } from "node:http2";
import type { Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { listen } from "../loopback.js";

export interface Tls {
  cert: Buffer;
  key: Buffer;
}

export interface Answer {
  status: number;
  body?: object;
  headers?: Record<string, string>;
}

/** A request that has passed all checks. */
export interface Attempt {
  atMs: number;
  status: number;
  headers: Record<string, unknown>;
  /** The JSON, decrypted if it is Web Push. */
  payload: string;
}

/** Ends a request that the real service would refuse. */
export class Refused extends Error {
  constructor(readonly answer: Answer) {
    super(`${answer.status} ${JSON.stringify(answer.body)}`);
  }
}

export abstract class Service {
  url = "";
  /** The requests that broke a rule of the service. */
  readonly faults: string[] = [];
  readonly #attempts = new Map<string, Attempt[]>();
  readonly #planned = new Map<string, Answer[]>();
  readonly #sockets = new Set<Socket>();
  readonly #sessions = new Set<Http2Session>();
  readonly #server: Http2SecureServer;

  constructor(tls: Tls, allowHTTP1: boolean) {
    this.#server = createSecureServer({ ...tls, allowHTTP1 }, async (request, response) => {
      const answer = await buffer(request)
        .then((body) => this.handle(request, body))
        .catch((error: unknown): Answer => {
          this.faults.push(`${request.url}: ${error}`);
          return error instanceof Refused ? error.answer : { status: 400 };
        });
      response.writeHead(answer.status, answer.headers).end(answer.body ? JSON.stringify(answer.body) : "");
    });
    this.#server.on("connection", (socket) => this.#sockets.add(socket));
    this.#server.on("session", (session) => this.#sessions.add(session));
  }

  protected abstract handle(request: Http2ServerRequest, body: Buffer): Answer;

  async start(): Promise<this> {
    this.url = `https://127.0.0.1:${await listen(this.#server)}`;
    return this;
  }

  stop(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Ends the connections by GOAWAY, as the real services do from time to time. */
  goAway(): void {
    for (const session of this.#sessions) session.close();
  }

  /** The next requests for a token get these answers. */
  plan(token: string, ...answers: Answer[]): void {
    this.#planned.set(token, answers);
  }

  attempts(token: string): Attempt[] {
    return this.#attempts.get(token) ?? [];
  }

  /** The attempts that the service has accepted. */
  delivered(token: string): Attempt[] {
    return this.attempts(token).filter(({ status }) => status < 300);
  }

  /** Records a valid request, and returns the planned answer or else the usual one. */
  protected accept(token: string, { headers }: Http2ServerRequest, payload: string, usual: Answer): Answer {
    const answer = this.#planned.get(token)?.shift() ?? usual;
    this.#attempts.set(token, [...this.attempts(token), { atMs: Date.now(), status: answer.status, headers, payload }]);
    return answer;
  }
}

/** The header and claims of a JWT in one object, if `key` has signed it with `alg`. */
export function verified(jwt: string, alg: "ES256" | "RS256", key: KeyObject): Record<string, unknown> | undefined {
  const [head = "", claims = "", signature = ""] = /^([\w-]+)\.([\w-]+)\.([\w-]+)$/.exec(jwt)?.slice(1) ?? [];
  const signed = Buffer.from(`${head}.${claims}`);
  if (!verify("sha256", signed, { key, dsaEncoding: "ieee-p1363" }, Buffer.from(signature, "base64url"))) return;
  const [first, second] = [head, claims].map((part) => JSON.parse(Buffer.from(part, "base64url").toString()));
  return first.alg === alg ? { ...second, ...first } : undefined;
}

/** Whether a claim is a whole number of seconds within this range around now. */
export function isWithin(claim: unknown, fromS: number, toS: number): boolean {
  const offset = Number(claim) - Date.now() / 1_000;
  return Number.isInteger(claim) && offset >= fromS && offset <= toS;
}
