// A mock of FCM's HTTP v1 API and of Google's token endpoint, written from the reference of `projects.messages`, "FCM Error
// Codes" and "Using OAuth 2.0 for Server to Server Applications".

import { generateKeyPairSync, randomUUID } from "node:crypto";
import type { Http2ServerRequest } from "node:http2";
import { type Answer, isWithin, Refused, Service, type Tls, verified } from "./service.js";

const PROJECT = "chat-project";
const EMAIL = `sender@${PROJECT}.iam.gserviceaccount.com`;
const KEY_ID = "0123456789abcdef0123456789abcdef01234567";
const SCOPE = "https://www.googleapis.com/auth/firebase.messaging";
const STATUS: Record<number, string> = {
  400: "INVALID_ARGUMENT",
  401: "UNAUTHENTICATED",
  403: "PERMISSION_DENIED",
  404: "NOT_FOUND",
  429: "RESOURCE_EXHAUSTED",
  503: "UNAVAILABLE",
};

/** A value's type, a pattern for a string, or the fields of an object; `*` is any field. */
type Shape = string | RegExp | { [field: string]: Shape };

/** Google refuses unknown fields. These are the ones that concern a chat. */
const MESSAGE: Shape = {
  token: "string",
  data: { "*": "string" },
  notification: { title: "string", body: "string", image: "string" },
  android: {
    collapse_key: "string",
    priority: /^(normal|high)$/i,
    ttl: /^\d+(\.\d{1,9})?s$/,
    notification: { tag: "string", sound: "string", default_sound: "boolean", notification_count: "number" },
  },
  apns: { headers: { "*": "string" }, payload: "object" },
};

/** An error as Google's APIs write it. `errorCode` is FCM's own, and `field` the one that is at fault. */
export function fcmError(status: number, errorCode?: string, field?: string): Answer {
  const details = [
    errorCode && { "@type": "type.googleapis.com/google.firebase.fcm.v1.FcmError", errorCode },
    field && { "@type": "type.googleapis.com/google.rpc.BadRequest", fieldViolations: [{ field }] },
  ].filter(Boolean);
  return { status, body: { error: { code: status, message: "The request failed.", status: STATUS[status], details } } };
}

function check(isGood: unknown, answer: Answer): asserts isGood {
  if (!isGood) throw new Refused(answer);
}

function checkShape(value: unknown, shape: Shape | undefined, path: string): void {
  const invalid = fcmError(400, undefined, path);
  check(shape, invalid);
  if (typeof shape === "string") check(typeof value === shape, invalid);
  else if (shape instanceof RegExp) check(typeof value === "string" && shape.test(value), invalid);
  else {
    check(value && typeof value === "object", invalid);
    for (const [name, inner] of Object.entries(value)) checkShape(inner, shape[name] ?? shape["*"], `${path}.${name}`);
  }
}

export class FcmService extends Service {
  /** How many access tokens have been issued. */
  logins = 0;
  /** The project of each token that is not from that of the service account. */
  readonly projects = new Map<string, string>();
  readonly #pair = generateKeyPairSync("rsa", { modulusLength: 2_048 });
  readonly #accessTokens = new Map<string, "valid" | "expired">();

  constructor(tls: Tls) {
    super(tls, true);
  }

  /** The key file, as Google's console writes it. */
  get serviceAccount(): string {
    const account = {
      type: "service_account",
      project_id: PROJECT,
      private_key_id: KEY_ID,
      private_key: this.#pair.privateKey.export({ type: "pkcs8", format: "pem" }),
      client_email: EMAIL,
      token_uri: `${this.url}/token`,
    };
    return JSON.stringify(account, undefined, 2);
  }

  /** The payloads that reach a phone that was offline until now, by "Non-collapsible and collapsible messages". */
  afterOffline(token: string): Record<string, unknown>[] {
    const [collapsible, others] = [new Map<string, string>(), [] as string[]];
    for (const { payload } of this.delivered(token)) {
      const { notification, android, data } = JSON.parse(payload);
      const key = notification || android.notification ? "the package name" : android.collapse_key;
      if (key) collapsible.set(key, data.stentor);
      else if (others.push(data.stentor) > 100) others.length = 0;
    }
    return [...others, ...[...collapsible.values()].slice(-4)].map((text) => JSON.parse(text));
  }

  expireAccessTokens(): void {
    for (const token of this.#accessTokens.keys()) this.#accessTokens.set(token, "expired");
  }

  protected handle(request: Http2ServerRequest, body: Buffer): Answer {
    const { authorization = "", "content-type": type = "" } = request.headers;
    check(request.method === "POST", fcmError(404));
    if (request.url === "/token") return this.#logIn(type, new URLSearchParams(body.toString()));
    const access = this.#accessTokens.get(/^Bearer (.+)$/.exec(authorization)?.[1] ?? "");
    check(access, fcmError(401));
    if (access === "expired") return fcmError(401);
    check(type.startsWith("application/json"), fcmError(400));
    const { message } = JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(body));
    checkShape(message, MESSAGE, "message");
    const project = this.projects.get(message.token) ?? PROJECT;
    check(request.url === `/v1/projects/${project}/messages:send`, fcmError(403, "SENDER_ID_MISMATCH"));
    const isReserved = (key: string): boolean => /^(from$|message_type$|google|gcm)/.test(key);
    const bytes = Buffer.byteLength(JSON.stringify([message.data, message.notification, message.apns?.payload]));
    const ttlS = Number.parseFloat(message.android?.ttl ?? "0");
    const isValid = message.token && !Object.keys(message.data ?? {}).some(isReserved);
    check(isValid && bytes <= 4_096 && ttlS <= 2_419_200, fcmError(400, "INVALID_ARGUMENT"));
    const accepted = { status: 200, body: { name: `projects/${project}/messages/${randomUUID()}` } };
    return this.accept(message.token, request, JSON.stringify(message), accepted);
  }

  #logIn(type: string, form: URLSearchParams): Answer {
    const failure = (error: string): Answer => ({ status: 400, body: { error } });
    check(type === "application/x-www-form-urlencoded", failure("invalid_request"));
    check(form.get("grant_type") === "urn:ietf:params:oauth:grant-type:jwt-bearer", failure("unsupported_grant_type"));
    const claims = verified(form.get("assertion") ?? "", "RS256", this.#pair.publicKey);
    check(claims?.iss === EMAIL && claims.kid === KEY_ID, failure("invalid_grant"));
    check(claims.aud === `${this.url}/token` && isWithin(claims.iat, -3_600, 60), failure("invalid_grant"));
    check(isWithin(claims.exp, 0, 3_600), failure("invalid_grant"));
    check(String(claims.scope).split(" ").includes(SCOPE), failure("invalid_scope"));
    const token = `ya29.${randomUUID()}`;
    this.#accessTokens.set(token, "valid");
    this.logins++;
    return { status: 200, body: { access_token: token, expires_in: 3_599, token_type: "Bearer" } };
  }
}
