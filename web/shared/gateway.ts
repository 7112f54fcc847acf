// The gateway that has served the page, and the calls that a page makes without a session.

/** The gateway's base URL, with any path prefix of a proxy. It ends in a slash. */
export const GATEWAY: URL = new URL("..", globalThis.location?.href ?? "http://localhost/chat/");

const CALL_MS = 12_000;
const REDEEM_ATTEMPTS = 5;
/** Bytes of a code's secret, which `app/user` follows. */
const SECRET_BYTES = 16;

/** A key in the browser's storage. Two clusters under different prefixes of one origin share none. */
export function storageKey(name: string): string {
  return `stentor${GATEWAY.pathname === "/" ? "" : GATEWAY.pathname}.${name}`;
}

/** A call has failed. Without a response of the cluster, the reason is `UNREACHABLE`. */
export class CallError extends Error {
  constructor(
    readonly reason: string,
    message: string,
    readonly retryable: boolean,
  ) {
    super(message);
  }
}

/** Calls a unary method as JSON. */
export async function call<Response>(method: string, request: object, token?: string): Promise<Response> {
  const headers = { "content-type": "application/json", ...(token && { authorization: `Bearer ${token}` }) };
  const init = { method: "POST", headers, body: JSON.stringify(request), signal: AbortSignal.timeout(CALL_MS) };
  const response = await fetch(new URL(`stentor.v1.${method}`, GATEWAY), init).catch(() => undefined);
  const body = await response?.json().catch(() => undefined);
  if (response?.ok && body) return body;
  const reason: unknown = body?.details?.[0]?.debug?.reason;
  if (typeof reason !== "string") throw new CallError("UNREACHABLE", "the gateway cannot be reached", true);
  const isPassing = ["UNAVAILABLE", "DRAINING", "OVERLOADED", "RATE_LIMITED", "OUTCOME_UNKNOWN", "UNKNOWN_KEY"];
  throw new CallError(reason, body.message, isPassing.includes(reason));
}

/** Exchanges the one-time code of a link for its token. */
export async function redeem(code: string): Promise<string> {
  const request = { code, clientId: crypto.randomUUID() };
  for (let attempt = 1; ; attempt++) {
    try {
      return (await call<{ token: string }>("Gateways/RedeemSignInCode", request)).token;
    } catch (error) {
      if (attempt === REDEEM_ATTEMPTS || !(error instanceof CallError && error.retryable)) throw error;
      await sleep(attempt * 400);
    }
  }
}

/** The user that a code was made for. Unverified. */
export function userOfCode(code: string): string | undefined {
  return decode(code, SECRET_BYTES).split("/")[1];
}

/** What a JWT says. Unverified; empty for any other text. */
export function claimsOf(token: string): Record<string, unknown> {
  try {
    return { ...JSON.parse(decode(token.split(".")[1] ?? "", 0)) };
  } catch {
    return {};
  }
}

function decode(base64url: string, from: number): string {
  try {
    const bytes = atob(base64url.replaceAll("-", "+").replaceAll("_", "/")).slice(from);
    return new TextDecoder().decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)));
  } catch {
    return "";
  }
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
