// Which gateway is tried next, and the race of the two transports.

import { describe } from "../error.js";
import { isUrl, type Link, type Opener, type Transport } from "./link.js";

/** How long the WebSocket waits for WebTransport, unless that has failed the last time. */
export const HEAD_START_MS = 500;
export const DIAL_MS = 8_000;
const LEARNED_GATEWAYS = 8;

/** What is remembered, also between visits. */
export interface Memory {
  /** The best transport that worked the last time. */
  transport: Transport | undefined;
}

export class Dialer {
  /** In the order in which they are tried. */
  #urls: string[];
  /** A WebTransport session has opened and then carried nothing. */
  #avoidsWebTransport = false;
  #attempts = new Set<AbortController>();

  constructor(
    private readonly given: string[],
    private readonly openers: Partial<Record<Transport, Opener>>,
    private readonly memory: Memory,
  ) {
    this.#urls = [...given];
  }

  get gateways(): number {
    return this.#urls.length;
  }

  /** Takes `host:port` of other gateways, as the one at `url` tells them. That one is tried last from now on. */
  learn(url: string, addresses: string[]): void {
    // An address that is a given URL's host keeps that URL's path prefix.
    const known = (other: string): string =>
      this.given.find((given) => isUrl(other) && new URL(given).origin === new URL(other).origin) ?? other;
    const others = addresses.slice(0, LEARNED_GATEWAYS).map((address) => known(`${new URL(url).protocol}//${address}`));
    this.#urls = [...new Set([...this.given, ...others])].filter((other) => other !== url).concat(url);
  }

  /** The link ended before the gateway said a word. */
  wasMute(link: Link): void {
    this.#avoidsWebTransport = link.transport === "webtransport";
  }

  /** One attempt, at the next gateway. */
  async dial(): Promise<Link> {
    const url = this.#urls.shift() as string;
    this.#urls.push(url);
    const { webtransport, websocket } = this.openers;
    const avoids = this.#avoidsWebTransport;
    this.#avoidsWebTransport = false;
    try {
      if (webtransport && websocket && !avoids) return await this.#race(url, webtransport, websocket);
      return await this.#open(url, (websocket ?? webtransport) as Opener);
    } catch (error) {
      throw new Error(`${url}: ${describe(error instanceof AggregateError ? error.errors.at(-1) : error)}`);
    }
  }

  /** Gives up what is still opening. */
  stop(): void {
    for (const attempt of this.#attempts) attempt.abort(new Error("the attempt was given up"));
  }

  async #open(url: string, opener: Opener): Promise<Link> {
    const attempt = new AbortController();
    const timer = setTimeout(() => attempt.abort(new Error(`no answer within ${DIAL_MS} ms`)), DIAL_MS);
    this.#attempts.add(attempt);
    try {
      return await opener(url, attempt.signal);
    } finally {
      clearTimeout(timer);
      this.#attempts.delete(attempt);
    }
  }

  async #race(url: string, webtransport: Opener, websocket: Opener): Promise<Link> {
    const first = this.#open(url, webtransport);
    const headStart = this.memory.transport === "websocket" ? 0 : HEAD_START_MS;
    const waited = new Promise<undefined>((resolve) => setTimeout(resolve, headStart));
    const early = await Promise.race([first.catch(() => undefined), waited]);
    const runners = early ? [first] : [first, this.#open(url, websocket)];
    const winner = await Promise.any(runners);
    this.memory.transport = winner.transport;
    // The loser runs to its end: a WebTransport that was only late has its head start again the next time.
    const finished = (link: Link): void => {
      if (link.transport === "webtransport") this.memory.transport = link.transport;
      if (link !== winner) link.close();
    };
    for (const runner of runners) runner.then(finished, () => {});
    return winner;
  }
}
