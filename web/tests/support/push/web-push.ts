// A Web Push service by RFC 8030 and RFC 8292, with the stricter rules that Apple documents for Safari. It also holds the
// browser's keys, and decrypts with npm's `http_ece`, which shares no code with Stentor.

import { createECDH, createPublicKey, type ECDH, randomBytes, randomUUID } from "node:crypto";
import type { Http2ServerRequest } from "node:http2";
import { createRequire } from "node:module";
import { type Answer, isWithin, Refused, Service, type Tls, verified } from "./service.js";

interface Ece {
  decrypt(body: Buffer, keys: { version: string; privateKey: ECDH; authSecret: Buffer }): Buffer;
}

const ece: Ece = createRequire(import.meta.url)("http_ece");

/** The result of `PushSubscription.toJSON()`. */
export interface Subscription {
  endpoint: string;
  keys: { p256dh: string; auth: string };
}

function check(isGood: unknown, status: number, reason: string): asserts isGood {
  if (!isGood) throw new Refused({ status, body: { reason } });
}

export class WebPushService extends Service {
  readonly #subscriptions = new Map<string, { serverKey: string; privateKey: ECDH; authSecret: Buffer }>();
  readonly #ended = new Set<string>();
  /** The `sub` of the last token. */
  subject = "";

  constructor(tls: Tls) {
    super(tls, true);
  }

  /** A subscription that only the owner of `serverKey`, in base64url, can use. Its endpoint is its token here. */
  subscribe(serverKey: string): Subscription {
    const [privateKey, authSecret] = [createECDH("prime256v1"), randomBytes(16)];
    const endpoint = `${this.url}/push/${randomUUID()}`;
    const keys = { p256dh: privateKey.generateKeys("base64url"), auth: authSecret.toString("base64url") };
    this.#subscriptions.set(endpoint, { serverKey, privateKey, authSecret });
    return { endpoint, keys };
  }

  unsubscribe(endpoint: string): void {
    this.#ended.add(endpoint);
  }

  protected handle(request: Http2ServerRequest, body: Buffer): Answer {
    const [endpoint, { headers }] = [this.url + request.url, request];
    const subscription = this.#subscriptions.get(endpoint);
    check(subscription, 404, "BadPath");
    check(request.method === "POST", 405, "MethodNotAllowed");
    this.#checkVapid(String(headers.authorization), subscription.serverKey);
    check(/^[1-9]\d*$/.test(String(headers.ttl)) && Number(headers.ttl) <= 2_419_200, 400, "BadTtl");
    check(["very-low", "low", "normal", "high"].includes(String(headers.urgency ?? "normal")), 400, "BadUrgency");
    const topic = String(headers.topic ?? "none");
    check(/^[\w-]{1,32}$/.test(topic) && topic.length % 4 !== 1, 400, "BadWebPushTopic");
    check(headers["content-encoding"] === "aes128gcm", 400, "BadWebPushRequest");
    check(body.length <= 4_096, 413, "PayloadTooLarge");
    // RFC 8291 allows one record, and the key id is the sender's public key.
    check(body[20] === 65 && body.readUInt32BE(16) >= body.length - 86, 400, "BadWebPushRequest");
    const plain = ece.decrypt(body, { version: "aes128gcm", ...subscription });
    const payload = new TextDecoder("utf-8", { fatal: true }).decode(plain);
    return this.accept(endpoint, request, payload, { status: this.#ended.has(endpoint) ? 410 : 201 });
  }

  #checkVapid(authorization: string, serverKey: string): void {
    const [, token = "", key] = /^vapid t=([^,]+), ?k=(.+)$/.exec(authorization) ?? [];
    check(key, 401, "BadAuthorizationHeader");
    check(key === serverKey, 400, "VapidPkHashMismatch");
    const point = Buffer.from(key, "base64url");
    const [x, y] = [point.toString("base64url", 1, 33), point.toString("base64url", 33)];
    const claims = verified(token, "ES256", createPublicKey({ format: "jwk", key: { kty: "EC", crv: "P-256", x, y } }));
    check(claims?.aud === this.url && isWithin(claims.exp, 0, 86_400), 403, "BadJwtToken");
    this.subject = String(claims.sub);
    check(/^(mailto:\S+@|https:\/\/)[\w-]+\.\S+$/.test(this.subject), 403, "BadJwtToken");
  }
}
