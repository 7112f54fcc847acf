// npm's oidc-provider. Users sign in by the authorization code flow, and get access tokens after RFC 9068.

import { createHash, generateKeyPairSync, randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import https from "node:https";
import { createRequire } from "node:module";
import { dir, request } from "./site.mjs";

const { Provider } = await import(createRequire(`${process.env.OIDC_TOOLS}/`).resolve("oidc-provider"));
const client = { client_id: "app", redirect_uri: "https://app.invalid/back" };

const server = https.createServer({ cert: readFileSync(`${dir}/login.pem`), key: readFileSync(`${dir}/login.key`) });
await once(server.listen(0, "127.0.0.1"), "listening");
export const issuer = `https://127.0.0.1:${server.address().port}`;
export const adminClaim = "scope=chat:admin";

let keys = [];

/** The library reads its keys once, and signs with the first. */
function restart() {
  const getResourceServerInfo = (_, resource) => {
    return { audience: resource.replace("urn:", ""), scope: "use chat:admin", accessTokenFormat: "jwt" };
  };
  const provider = new Provider(issuer, {
    clients: [{ client_id: client.client_id, redirect_uris: [client.redirect_uri], token_endpoint_auth_method: "none" }],
    jwks: { keys },
    features: { resourceIndicators: { getResourceServerInfo } },
    findAccount: (_, accountId) => ({ accountId, claims: () => ({ sub: accountId }) }),
    ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
  });
  server.removeAllListeners("request").on("request", provider.callback());
}

/** Publishes a new key and signs with it at once. */
export async function rotate() {
  keys = [generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" }), ...keys];
  restart();
}

/** Withdraws all keys but the newest. */
export async function retire() {
  keys = keys.slice(0, 1);
  restart();
}

/** Signs a user in. `boss` is an admin. */
export async function signIn(user, audience = "chat") {
  const cookies = new Map();
  const visit = async (url, form) => {
    const { headers } = await request(url, { form, headers: { cookie: [...cookies.values()].join("; ") } });
    for (const cookie of headers["set-cookie"] ?? []) cookies.set(cookie.split("=")[0], cookie.split(";")[0]);
    return new URL(headers.location, issuer);
  };
  const [verifier, resource] = [randomUUID() + randomUUID(), `urn:${audience}`];
  const query = new URLSearchParams({
    ...client,
    resource,
    response_type: "code",
    scope: user === "boss" ? "openid use chat:admin" : "openid use",
    code_challenge: createHash("sha256").update(verifier).digest("base64url"),
    code_challenge_method: "S256",
  });
  let next = await visit(`${issuer}/auth?${query}`);
  for (const form of [{ prompt: "login", login: `shop|${user}` }, { prompt: "consent" }]) {
    next = await visit(await visit(next, form));
  }
  const code = next.searchParams.get("code");
  const form = { ...client, resource, grant_type: "authorization_code", code, code_verifier: verifier };
  return (await request(`${issuer}/token`, { form })).body.access_token;
}

await rotate();
