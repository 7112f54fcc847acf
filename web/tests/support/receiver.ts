// A webhook receiver on loopback. It records each request, and verifies it with npm's `standardwebhooks`.

import { createServer, type IncomingMessage, type Server } from "node:http";
import { Webhook } from "standardwebhooks";
import { listen } from "./loopback.js";

export interface Payload {
  type: string;
  timestamp: string;
  data: {
    id: string;
    user?: string;
    conversation?: string;
    fromSeq?: string;
    event?: { text?: string; deleted?: boolean };
    events?: Payload[];
  };
}

export interface Received extends Payload {
  body: string;
  headers: Record<string, string>;
  atMs: number;
  /** 0: the request got no response. */
  status: number;
}

export function verifies(secret: string, { body, headers }: Received): boolean {
  try {
    new Webhook(secret).verify(body, headers);
    return true;
  } catch {
    return false;
  }
}

/** A request without JSON fails the running test, and names its sender. */
function parse({ method, url, headers }: IncomingMessage, body: string): Payload {
  try {
    return JSON.parse(body);
  } catch {
    throw new Error(`no JSON in ${method} ${url} from ${headers["user-agent"]}: ${body}`);
  }
}

export class Receiver {
  url = "";
  readonly requests: Received[] = [];
  /** The status of the response, with its headers. */
  respond: (payload: Payload) => [number, Record<string, string>?] = () => [204];
  readonly #server: Server = createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray()).toString();
    const payload = parse(request, body);
    const [status, headers] = this.respond(payload);
    this.requests.push({ ...payload, body, headers: request.headers as Received["headers"], atMs: Date.now(), status });
    if (status) response.writeHead(status, headers).end();
  });

  static async start(): Promise<Receiver> {
    const receiver = new Receiver();
    receiver.url = `http://127.0.0.1:${await listen(receiver.#server.unref())}/`;
    return receiver;
  }

  /** The requests that got a 2xx, without repeats. */
  accepted(conversation?: string): Received[] {
    const good = this.requests.filter(({ status }) => status >= 200 && status < 300);
    const first = good.filter(({ data }, at) => good.findIndex((other) => other.data.id === data.id) === at);
    return first.filter(({ data }) => conversation === undefined || data.conversation === conversation);
  }

  texts(conversation: string): string[] {
    return this.accepted(conversation).flatMap(({ data }) => data.event?.text ?? []);
  }

  /** The texts in accepted batches, without repeats. */
  batchedTexts(): string[] {
    const events = this.accepted().flatMap(({ data }) => data.events ?? []);
    return [...new Set(events.flatMap(({ data }) => data.event?.text ?? []))];
  }

  stop(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}
