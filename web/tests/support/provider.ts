// npm's oidc-provider on loopback, with short-lived JWT access tokens and rotating refresh tokens.

import { generateKeyPairSync, randomUUID } from "node:crypto";
import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { createServer, type Server } from "node:https";
import { createRequire } from "node:module";
import { text } from "node:stream/consumers";
import { listen } from "./loopback.js";

/** What the tests use of the library, which has no types. */
interface Library {
  callback(): RequestListener;
  on(event: string, listener: (context: { oidc: { params: Record<string, string> } }) => void): void;
  interactionDetails(...exchange: Exchange): Promise<{ params: { client_id: string; scope: string } }>;
  interactionFinished(...exchange: [...Exchange, object]): Promise<void>;
  Grant: new (
    of: object,
  ) => {
    addOIDCScope(scope: string): void;
    addResourceScope(resource: string, scope: string): void;
    save(): Promise<string>;
  };
}
type Exchange = [IncomingMessage, ServerResponse];

export const RESOURCE = "urn:stentor";
/** The chat's client has this secret, and the console's has none. */
export const CLIENT_SECRET = "s3cret+with:odd/signs%";
const LOGIN = `<!doctype html><title>Example login</title><form method="post">
  <label>Username <input name="login"></label><button>Continue</button><button name="deny" value="1">Deny</button></form>`;

export class Provider {
  /** Display names by login. `boss` has the role of an admin. */
  readonly names: Record<string, string> = { ann: "Ann Okafor", bob: "Bob Lindqvist", boss: "Grace Boss" };
  /** The lifetime of access tokens by login, by default 600 s. */
  readonly tokenSeconds: Record<string, number> = {};
  /** The token endpoint fails. */
  isDown = false;
  /** Refresh tokens that were spent, and requests that the token endpoint has refused. */
  readonly spent: string[] = [];
  refusals = 0;

  private constructor(
    readonly server: Server,
    readonly issuer: string,
  ) {}

  /** `tools` is the folder with the library, `base` the URL of the gateway. */
  static async start(tools: string, tls: { cert: Buffer; key: Buffer }, base: string): Promise<Provider> {
    const server = createServer(tls);
    const provider = new Provider(server, `https://127.0.0.1:${await listen(server)}`);
    const module = await import(createRequire(`${tools}/`).resolve("oidc-provider"));
    const library: Library = new module.Provider(provider.issuer, provider.#configuration(base));
    library.on(
      "grant.success",
      ({ oidc }) => oidc.params.refresh_token && provider.spent.push(oidc.params.refresh_token),
    );
    library.on("grant.error", () => provider.refusals++);
    const serve = library.callback();
    server.on("request", (request, response) => {
      if (request.url?.startsWith("/interaction/")) void interact(library, [request, response]);
      else if (provider.isDown && request.url === "/token") response.writeHead(503).end();
      else serve(request, response);
    });
    return provider;
  }

  #configuration(base: string): object {
    const client = (page: string): object => ({
      client_id: page,
      ...(page === "chat" ? { client_secret: CLIENT_SECRET } : { token_endpoint_auth_method: "none" }),
      grant_types: ["authorization_code", "refresh_token"],
      redirect_uris: [`${base}${page}/`],
      post_logout_redirect_uris: [`${base}${page}/`],
    });
    const logoutSource = (context: { body: string }, form: string): void => {
      context.body = `<!doctype html><title>Example logout</title>${form}
        <button form="op.logoutForm" name="logout" value="yes">Yes, sign me out</button>`;
    };
    const claims = (sub: string): object => {
      const login = sub.replace("id-", "");
      return { sub, name: this.names[login] ?? login, preferred_username: login };
    };
    const getResourceServerInfo = (): object => ({ audience: "stentor", scope: "chat", accessTokenFormat: "jwt" });
    return {
      clients: ["chat", "console"].map(client),
      jwks: { keys: [generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" })] },
      cookies: { keys: [randomUUID()] },
      claims: { openid: ["sub"], profile: ["name", "preferred_username"] },
      findAccount: (_: unknown, accountId: string) => ({ accountId, claims: () => claims(accountId) }),
      extraTokenClaims: (_: unknown, { accountId }: { accountId: string }) => ({ roles: [accountId.slice(3)] }),
      issueRefreshToken: () => true,
      rotateRefreshToken: true,
      clientBasedCORS: (_: unknown, origin: string) => origin === new URL(base).origin,
      features: {
        devInteractions: { enabled: false },
        revocation: { enabled: true, allowedPolicy: () => true },
        rpInitiatedLogout: { logoutSource },
        resourceIndicators: { getResourceServerInfo },
      },
      ttl: {
        AccessToken: (_: unknown, { accountId }: { accountId: string }) => this.tokenSeconds[accountId.slice(3)] ?? 600,
        Grant: 900,
        IdToken: 900,
        Interaction: 900,
        RefreshToken: 900,
        Session: 900,
      },
    };
  }
}

/** Asks for a login, and takes the consent for granted. */
async function interact(library: Library, [request, response]: Exchange): Promise<void> {
  const { params } = await library.interactionDetails(request, response);
  if (request.method === "GET") return void response.setHeader("content-type", "text/html").end(LOGIN);
  const form = new URLSearchParams(await text(request));
  const denial = { error: "access_denied", error_description: "this account may not use the chat" };
  if (form.has("deny")) return library.interactionFinished(request, response, denial);
  const accountId = `id-${form.get("login")}`;
  const grant = new library.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  grant.addResourceScope(RESOURCE, "chat");
  return library.interactionFinished(request, response, {
    login: { accountId },
    consent: { grantId: await grant.save() },
  });
}
