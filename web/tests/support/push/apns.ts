// A mock of APNs, written from Apple's "Sending notification requests to APNs", "Establishing a token-based connection to
// APNs" and "Handling notification responses from APNs". It speaks only HTTP/2.

import { generateKeyPairSync, type KeyObject, randomUUID } from "node:crypto";
import type { Http2ServerRequest } from "node:http2";
import { type Answer, isWithin, Refused, Service, type Tls, verified } from "./service.js";

const PUSH_TYPES = ["alert", "background", "voip", "complication", "fileprovider", "mdm", "location", "liveactivity"];

export interface Team {
  teamId: string;
  keyId: string;
  topic: string;
  /** The content of the .p8 file. */
  p8: string;
}

export function apnsError(status: number, reason: string): Answer {
  return { status, body: status === 410 ? { reason, timestamp: Date.now() } : { reason } };
}

function check(isGood: unknown, status: number, reason: string): asserts isGood {
  if (!isGood) throw new Refused(apnsError(status, reason));
}

export class ApnsService extends Service {
  /** The provider tokens that have been used. */
  readonly providerTokens = new Set<string>();
  readonly #expired = new Set<string>();
  readonly #teams: (Team & { publicKey: KeyObject })[] = [];
  /** By the sender's port: the first key that a connection has used, and its last token. */
  readonly #connections = new Map<number | undefined, { keyId: string; token: string; issuedS: number }>();

  constructor(tls: Tls) {
    super(tls, false);
  }

  addTeam(teamId: string, keyId: string, topic: string): Team {
    const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
    const team = { teamId, keyId, topic, p8: privateKey.export({ type: "pkcs8", format: "pem" }).toString() };
    this.#teams.push({ ...team, publicKey });
    return team;
  }

  /** Treats all tokens so far as more than an hour old. */
  expireProviderTokens(): void {
    for (const token of this.providerTokens) this.#expired.add(token);
  }

  protected handle(request: Http2ServerRequest, body: Buffer): Answer {
    const header = (name: string): string => String(request.headers[name] ?? "");
    check(request.method === "POST", 405, "MethodNotAllowed");
    const device = /^\/3\/device\/(.*)$/.exec(request.url)?.[1];
    check(device !== undefined, 404, "BadPath");
    const token = /^bearer (.+)$/.exec(header("authorization"))?.[1];
    check(token, 403, "MissingProviderToken");
    if (this.#expired.has(token)) return apnsError(403, "ExpiredProviderToken");
    const team = this.#authenticate(token, request.socket.remotePort);
    check(header("apns-topic"), 400, "MissingTopic");
    const type = header("apns-push-type");
    check(header("apns-topic") === team.topic + (type === "voip" ? ".voip" : ""), 400, "TopicDisallowed");
    check(type !== "background" || header("apns-priority") === "5", 400, "BadPriority");
    check(PUSH_TYPES.includes(type), 400, "InvalidPushType");
    check(["", "1", "5", "10"].includes(header("apns-priority")), 400, "BadPriority");
    const expiration = Number(header("apns-expiration"));
    check(expiration === 0 || isWithin(expiration, 0, 30 * 86_400), 400, "BadExpirationDate");
    check(Buffer.byteLength(header("apns-collapse-id")) <= 64, 400, "BadCollapseId");
    check(body.length, 400, "PayloadEmpty");
    check(body.length <= 4_096, 413, "PayloadTooLarge");
    const payload = new TextDecoder("utf-8", { fatal: true }).decode(body);
    check(JSON.parse(payload).aps, 400, "PayloadEmpty");
    const accepted = { status: 200, headers: { "apns-id": randomUUID() } };
    const usual = /^[\da-f]{64,200}$/i.test(device) ? accepted : apnsError(400, "BadDeviceToken");
    return this.accept(device, request, payload, usual);
  }

  #authenticate(token: string, port: number | undefined): Team {
    const team = this.#teams.find(({ publicKey }) => verified(token, "ES256", publicKey));
    const claims = team && verified(token, "ES256", team.publicKey);
    check(team && claims?.kid === team.keyId && claims.iss === team.teamId, 403, "InvalidProviderToken");
    check(isWithin(claims.iat, -3_600, 60), 403, "ExpiredProviderToken");
    const [last, issuedS] = [this.#connections.get(port), Number(claims.iat)];
    check(!last || last.keyId === team.keyId, 403, "UnrelatedKeyIdInToken");
    const mayChange = !last || this.#expired.has(last.token) || issuedS - last.issuedS >= 20 * 60;
    check(mayChange || last.token === token, 429, "TooManyProviderTokenUpdates");
    this.#connections.set(port, { keyId: team.keyId, token, issuedS });
    this.providerTokens.add(token);
    return team;
  }
}
