import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { DIAL_MS, Dialer, HEAD_START_MS, type Memory } from "./dialer.js";
import { Link, type Opener, opening, type Transport } from "./link.js";

class Opened extends Link {
  constructor(
    url: string,
    readonly transport: Transport,
  ) {
    super(url);
  }
  write(): void {}
  protected release(): void {}
}

/** A network in which each transport opens after so many ms. */
function network(
  takes: Record<Transport, number>,
  memory: Memory = { transport: undefined },
): { dialer: Dialer; links: Link[] } {
  const links: Link[] = [];
  const opener =
    (transport: Transport): Opener =>
    async (url, signal) => {
      await opening(new Promise((resolve) => setTimeout(resolve, takes[transport])), signal, () => {});
      links.push(new Opened(url, transport));
      return links.at(-1) as Link;
    };
  return {
    links,
    dialer: new Dialer(["https://a"], { webtransport: opener("webtransport"), websocket: opener("websocket") }, memory),
  };
}

async function dial(dialer: Dialer): Promise<string> {
  const since = Date.now();
  const told = dialer.dial().then((link) => `${link.url} by ${link.transport} in ${Date.now() - since}`, String);
  await vi.runAllTimersAsync();
  return told;
}

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test("WebTransport wins within its head start, and no WebSocket is opened", async () => {
  const { dialer, links } = network({ webtransport: 200, websocket: 10 });
  expect(await dial(dialer)).toBe("https://a by webtransport in 200");
  expect(links).toHaveLength(1);
});

test("where UDP is blocked only the first visit waits, and a better network is noticed", async () => {
  const [takes, memory] = [{ webtransport: 2 * DIAL_MS, websocket: 10 }, { transport: undefined }];
  expect(await dial(network(takes, memory).dialer)).toBe(`https://a by websocket in ${HEAD_START_MS + 10}`);
  takes.webtransport = 30;
  const { dialer, links } = network(takes, memory);
  expect(await dial(dialer)).toBe("https://a by websocket in 10");
  expect(links.map((link) => link.hasEnded)).toEqual([false, true]);
  expect(await dial(dialer)).toBe("https://a by webtransport in 30");
});

test("a WebTransport that opens and carries nothing is followed by a WebSocket", async () => {
  const { dialer, links } = network({ webtransport: 1, websocket: 10 });
  await dial(dialer);
  dialer.wasMute(links[0] as Link);
  expect(await dial(dialer)).toBe("https://a by websocket in 10");
});

test("gateways take turns, the last good one last", async () => {
  const { dialer } = network({ webtransport: 2 * DIAL_MS, websocket: 2 * DIAL_MS });
  dialer.learn("https://a", ["b:1", "c:1"]);
  for (const host of ["b:1", "c:1", "a", "b:1"])
    expect(await dial(dialer)).toBe(`Error: https://${host}: no answer within ${DIAL_MS} ms`);
});
