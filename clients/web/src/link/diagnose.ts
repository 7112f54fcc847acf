// Finds out why no connection can be opened. Browsers hide the cause of a failed WebSocket, so a page asks by HTTP.

import type { Refusal } from "../gen/stentor/v1/event_pb.js";
import { expiryOf } from "../token.js";

/**
 * Why a client is not connected: a stable `reason` (docs/sdks/typescript.md, "Connection failures"), and the `cause`
 * in words.
 */
export interface Failure {
  reason: string;
  cause: string;
}

const PROBE_MS = 5_000;
/** Clocks that differ by less are not to blame. */
const CLOCK_TOLERANCE_MS = 120_000;

const CAUSES = {
  OFFLINE: "this device is offline",
  UNREACHABLE: "no response; the gateway is down or blocked, or the browser does not trust its certificate",
  TLS_REQUIRED: "the connection must use HTTPS",
  ORIGIN_REFUSED: "the gateway's `origins` do not include this page",
  NO_WEBSOCKET: "the gateway responds to HTTP, but a proxy or firewall blocks WebSockets",
  PROXY_ERROR: "something other than a gateway responds, such as a proxy that cannot reach it",
};

/** From the error of a WebSocket in Node, which names its cause. */
export function classify(cause: string): Failure {
  const status = /Unexpected server response: (\d+)/.exec(cause)?.[1];
  if (status === "403") return { reason: cause.startsWith("http:") ? "TLS_REQUIRED" : "ORIGIN_REFUSED", cause };
  if (status) return { reason: ["200", "400", "426"].includes(status) ? "NO_WEBSOCKET" : "PROXY_ERROR", cause };
  return { reason: /certificate|SSL|TLS/.test(cause) ? "TLS_FAILED" : "UNREACHABLE", cause };
}

/** Makes up to three requests to the gateway at `url`. Only for pages. */
export async function diagnose(url: string): Promise<Failure> {
  const reason = await probe(url);
  return { reason, cause: `${url}: ${CAUSES[reason]}` };
}

async function probe(url: string): Promise<keyof typeof CAUSES> {
  const signal = AbortSignal.timeout(PROBE_MS);
  const ask = (path: string, init: RequestInit): Promise<Response | undefined> =>
    fetch(url + path, { ...init, signal, cache: "no-store" }).catch(() => undefined);
  // A POST names the page's origin also to the page's own host.
  const headers = { "content-type": "application/json" };
  const located = await ask("/stentor.v1.Gateways/Locate", { method: "POST", headers, body: "{}" });
  const isPlain = url.startsWith("http:");
  if (located?.ok) {
    if (!located.headers.get("content-type")?.includes("json")) return "PROXY_ERROR";
    const isAllowed = located.type === "cors" || located.headers.has("access-control-allow-origin");
    return isAllowed ? "NO_WEBSOCKET" : "ORIGIN_REFUSED";
  }
  if (located) return located.status === 403 && isPlain ? "TLS_REQUIRED" : "PROXY_ERROR";
  // Any origin may read this file. The query keeps caches on the way from answering.
  if ((await ask("/stentor.js?probe", { method: "HEAD" }))?.ok) return "ORIGIN_REFUSED";
  if (await ask("/stentor.js?probe", { method: "HEAD", mode: "no-cors" })) return "PROXY_ERROR";
  if (!navigator.onLine) return "OFFLINE";
  const isLoopback = /^(localhost|127\.|\[::1])/.test(new URL(url).hostname);
  return isPlain && !isLoopback && location.protocol === "https:" ? "TLS_REQUIRED" : "UNREACHABLE";
}

/** The refusal of a token with a hint at the clocks, if the token is valid by this device's clock and not by the cluster's. */
export function blameClock(refusal: Refusal, token: string): Failure | undefined {
  const isEarly = refusal.reason === "TOKEN_EXPIRED" && expiryOf(token) > Date.now() + CLOCK_TOLERANCE_MS;
  if (!isEarly && !refusal.message.includes("`nbf`")) return undefined;
  const whose = isEarly ? "this device's or the cluster's" : "the token issuer's or the cluster's";
  return { reason: "CLOCK_WRONG", cause: `${refusal.message}; ${whose} clock is wrong` };
}
