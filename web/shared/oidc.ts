// Sign-in at an OpenID Connect provider: the authorization code flow with PKCE, refresh, revocation and logout.

import * as oauth from "oauth4webapi";
import { claimsOf, GATEWAY, storageKey } from "./gateway.js";
import { read, readJson, write } from "./storage.js";

export type Page = "chat" | "console";

/** The gateway's `[pages.oidc]`. */
export interface Provider {
  issuer: string;
  client_id: string;
  scopes: string[];
  console_client_id?: string;
  console_scopes?: string[];
  name?: string;
  token: "access" | "id";
  parameters: string[];
  /** Clients with a secret, which the gateway adds. */
  relayed_clients?: string[];
}

/** What a sign-in or a renewal has yielded. */
export interface Grant {
  /** Random, and new with each renewal. */
  id: string;
  clientId: string;
  /** The one that the cluster gets. */
  token: string;
  /** The token before it, which is valid for a while longer. */
  previous?: string;
  refreshToken?: string;
  idToken?: string;
  /** By this machine's clock, which may differ from the provider's. */
  renewAtMs: number;
  expiresAtMs: number;
}

/**
 * `refused`: by the provider, for good. `unreachable`: no usable response. `stale`: a response to no sign-in of this tab.
 * `opaque`: the provider's token is not a JWT. `invalid`: its response breaks the protocol.
 */
export type Fault = "refused" | "unreachable" | "stale" | "opaque" | "invalid";

export class ProviderError extends Error {
  constructor(
    readonly fault: Fault,
    detail = "",
  ) {
    super(detail.slice(0, 300));
  }
}

interface Attempt {
  state: string;
  nonce: string;
  verifier: string;
  /** The fragment of the address at which the sign-in began. */
  returnTo: string;
}

/** The provider's redirect to this page. */
export interface Callback {
  parameters: URLSearchParams;
  attempt?: Attempt;
}

const REQUEST_MS = 12_000;
/** The share of a token's lifetime after which it is renewed. */
const RENEW_AFTER = 0.7;
const ATTEMPT = storageKey("oidc.attempt");
const ASK_AGAIN = storageKey("oidc.login");

let settings: Promise<Provider | undefined> | undefined;
let metadata: oauth.AuthorizationServer | undefined;
/** The gateway's clock less this machine's. */
let skewS = 0;

/** The provider that the gateway names, if any. */
export function provider(): Promise<Provider | undefined> {
  const load = async (): Promise<Provider | undefined> => {
    const response = await fetch(new URL("sign-in.json", GATEWAY), { signal: AbortSignal.timeout(REQUEST_MS) });
    skewS = Math.round((Date.parse(response.headers.get("date") ?? "") - Date.now()) / 1_000) || 0;
    return (await response.json()).oidc ?? undefined;
  };
  settings ??= load().catch(() => (settings = undefined));
  return settings;
}

interface Connection {
  config: Provider;
  server: oauth.AuthorizationServer;
  options: Omit<oauth.TokenEndpointRequestOptions, typeof oauth.customFetch>;
}

/** Runs requests to the provider, and turns whatever they throw into a `ProviderError`. */
async function withProvider<T>(work: (connection: Connection) => Promise<T>): Promise<T> {
  const config = await provider();
  if (!config) throw new ProviderError("unreachable", GATEWAY.href);
  try {
    const issuer = new URL(config.issuer);
    // Only a gateway in development names an issuer without TLS.
    const request = {
      signal: () => AbortSignal.timeout(REQUEST_MS),
      [oauth.allowInsecureRequests]: issuer.protocol === "http:",
    };
    metadata ??= await oauth.processDiscoveryResponse(issuer, await oauth.discoveryRequest(issuer, request));
    const additionalParameters = parametersOf(config).filter(([name]) => name === "resource");
    return await work({ config, server: metadata, options: { ...request, additionalParameters } });
  } catch (error) {
    throw explained(error, config.issuer);
  }
}

function explained(error: unknown, issuer: string): ProviderError {
  if (error instanceof ProviderError) return error;
  if (error instanceof oauth.ResponseBodyError || error instanceof oauth.AuthorizationResponseError) {
    const isPassing = ["server_error", "temporarily_unavailable"].includes(error.error);
    const isLimited = error instanceof oauth.ResponseBodyError && error.status === 429;
    const detail = error.error_description ? `${error.error_description} (${error.error})` : error.error;
    return new ProviderError(isPassing || isLimited ? "unreachable" : "refused", detail);
  }
  if (error instanceof oauth.WWWAuthenticateChallengeError) {
    const { error: code, error_description: text } = error.cause[0]?.parameters ?? {};
    return new ProviderError("refused", text ?? code ?? `HTTP ${error.status}`);
  }
  if (error instanceof oauth.OperationProcessingError) {
    if (error.cause instanceof Response)
      return new ProviderError("unreachable", `${issuer}: HTTP ${error.cause.status}`);
    return new ProviderError("invalid", error.message);
  }
  return new ProviderError("unreachable", issuer);
}

function parametersOf({ parameters }: Provider): string[][] {
  return parameters.map((pair) => [pair.slice(0, pair.indexOf("=")), pair.slice(pair.indexOf("=") + 1)]);
}

function clientOf(client_id: string): oauth.Client {
  return { client_id, [oauth.clockSkew]: skewS };
}

function clientIdOf(config: Provider, page: Page): string {
  return (page === "console" && config.console_client_id) || config.client_id;
}

function addressOf(page: Page): string {
  return new URL(`${page}/`, GATEWAY).href;
}

/** Sends a request through the gateway if the client has a secret. */
function route(config: Provider, clientId: string, path: "token" | "revoke"): oauth.TokenEndpointRequestOptions {
  if (!config.relayed_clients?.includes(clientId)) return {};
  return { [oauth.customFetch]: (_, request) => fetch(new URL(`sign-in/${path}`, GATEWAY), request) };
}

/** An address that the page may go to. The provider's metadata must not name a script. */
function endpoint(address: string | undefined, { issuer }: Provider): URL {
  const url = address && URL.canParse(address) ? new URL(address) : undefined;
  if (url && ["https:", new URL(issuer).protocol].includes(url.protocol)) return url;
  throw new ProviderError("invalid", `the endpoint ${address} cannot be used`);
}

/** The provider's own session may still exist. The next sign-in must not use it without asking. */
export function askAgainNextTime(): void {
  write("localStorage", ASK_AGAIN, "yes");
}

/** Leaves the page for the provider. */
export function beginSignIn(page: Page, returnTo: string): Promise<void> {
  return withProvider(async ({ config, server }) => {
    const [state, nonce] = [oauth.generateRandomState(), oauth.generateRandomNonce()];
    const attempt: Attempt = { state, nonce, verifier: oauth.generateRandomCodeVerifier(), returnTo };
    const url = endpoint(server.authorization_endpoint, config);
    for (const [name = "", value = ""] of parametersOf(config)) url.searchParams.append(name, value);
    const own = {
      client_id: clientIdOf(config, page),
      redirect_uri: addressOf(page),
      response_type: "code",
      scope: ((page === "console" && config.console_scopes) || config.scopes).join(" "),
      state,
      nonce,
      code_challenge: await oauth.calculatePKCECodeChallenge(attempt.verifier),
      code_challenge_method: "S256",
      ...(read("localStorage", ASK_AGAIN) && { prompt: `${url.searchParams.get("prompt") ?? ""} login`.trim() }),
    };
    for (const [name, value] of Object.entries(own)) url.searchParams.set(name, value);
    write("sessionStorage", ATTEMPT, JSON.stringify(attempt));
    location.assign(url);
  });
}

/** Takes the provider's response out of the address bar and the tab's history. */
export function takeCallback(): Callback | undefined {
  const parameters = new URLSearchParams(location.search);
  if (!parameters.has("state") || !(parameters.has("code") || parameters.has("error"))) return undefined;
  history.replaceState(null, "", location.pathname);
  const attempt = readJson<Attempt>("sessionStorage", ATTEMPT);
  if (attempt?.state !== parameters.get("state")) return { parameters };
  write("sessionStorage", ATTEMPT, undefined);
  return { parameters, attempt };
}

/** Exchanges the callback's code. `claims` describe the person. */
export function finishSignIn(
  page: Page,
  callback: Callback,
): Promise<{ grant: Grant; claims: Record<string, unknown> }> {
  return withProvider(async ({ config, server, options }) => {
    if (!callback.attempt) throw new ProviderError("stale");
    const [{ state, nonce, verifier }, client] = [callback.attempt, clientOf(clientIdOf(config, page))];
    const code = oauth.validateAuthResponse(server, client, callback.parameters, state);
    const [auth, back] = [oauth.None(), addressOf(page)];
    const routed = { ...options, ...route(config, client.client_id, "token") };
    const response = await oauth.authorizationCodeGrantRequest(server, client, auth, code, back, verifier, routed);
    const tokens = await oauth.processAuthorizationCodeResponse(server, client, response, { expectedNonce: nonce });
    const [grant, claims] = [grantOf(config, client, tokens), oauth.getValidatedIdTokenClaims(tokens)];
    write("localStorage", ASK_AGAIN, undefined);
    if (!claims || claims.name || !server.userinfo_endpoint) return { grant, claims: { ...claims } };
    // Some providers give the profile only here. Without it, the person can still sign in.
    const more = await oauth
      .userInfoRequest(server, client, tokens.access_token, options)
      .then((info) => oauth.processUserInfoResponse(server, client, claims.sub, info))
      .catch(() => ({}));
    return { grant, claims: { ...claims, ...more } };
  });
}

function grantOf(config: Provider, client: oauth.Client, tokens: oauth.TokenEndpointResponse, old?: Grant): Grant {
  const token = config.token === "id" ? tokens.id_token : tokens.access_token;
  if (!token) throw new ProviderError("refused", "the response has no ID token");
  const { exp } = claimsOf(token);
  if (typeof exp !== "number") throw new ProviderError("opaque");
  const leftMs = Math.max((exp - skewS) * 1_000 - Date.now(), 2_000);
  return {
    id: crypto.randomUUID(),
    clientId: client.client_id,
    token,
    previous: old?.token,
    refreshToken: tokens.refresh_token ?? old?.refreshToken,
    idToken: tokens.id_token ?? old?.idToken,
    renewAtMs: Date.now() + leftMs * RENEW_AFTER,
    expiresAtMs: Date.now() + leftMs,
  };
}

/** Spends the grant's refresh token. Only `Renewal` may call it, since a second use can end the whole session. */
export function refresh(grant: Grant): Promise<Grant> {
  return withProvider(async ({ config, server, options }) => {
    if (!grant.refreshToken) throw new ProviderError("refused", "the provider has issued no refresh token");
    const client = clientOf(grant.clientId);
    const routed = { ...options, ...route(config, grant.clientId, "token") };
    const response = await oauth.refreshTokenGrantRequest(server, client, oauth.None(), grant.refreshToken, routed);
    return grantOf(config, client, await oauth.processRefreshTokenResponse(server, client, response), grant);
  });
}

/** Revokes a refresh token, if the provider has an endpoint for that. */
export function revokeRefreshToken(clientId: string, refreshToken: string): Promise<void> {
  return withProvider(async ({ config, server, options }) => {
    if (!server.revocation_endpoint) return;
    const routed = { ...options, ...route(config, clientId, "revoke") };
    const hinted = { ...routed, additionalParameters: { token_type_hint: "refresh_token" } };
    const response = await oauth.revocationRequest(server, clientOf(clientId), oauth.None(), refreshToken, hinted);
    await oauth.processRevocationResponse(response);
  });
}

/** Where the provider ends its own session and sends the browser back; none if it has no such endpoint. */
export function logoutAddress(page: Page, { clientId, idToken }: Grant): Promise<URL | undefined> {
  return withProvider(async ({ config, server }) => {
    if (!server.end_session_endpoint) return undefined;
    const url = endpoint(server.end_session_endpoint, config);
    url.searchParams.set("client_id", clientId);
    url.searchParams.set("post_logout_redirect_uri", addressOf(page));
    if (idToken) url.searchParams.set("id_token_hint", idToken);
    return url;
  });
}
