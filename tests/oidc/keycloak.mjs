// Keycloak with a realm `shop` in memory. Users sign in with a password.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { cluster, dir, eventually, request } from "./site.mjs";

const [port, plainPort] = await cluster.ports(2);
const [origin, password] = [`https://127.0.0.1:${port}`, randomUUID()];
export const issuer = `${origin}/realms/shop`;
export const adminClaim = "realm_access.roles=chat-admin";

const options = [
  "--db=dev-mem",
  "--http-host=127.0.0.1",
  `--http-port=${plainPort}`,
  `--https-port=${port}`,
  `--https-certificate-file=${dir}/login.pem`,
  `--https-certificate-key-file=${dir}/login.key`,
];
cluster.start("keycloak", `${process.env.KEYCLOAK_HOME}/bin/kc.sh`, ["start-dev", ...options], {
  env: { KC_BOOTSTRAP_ADMIN_USERNAME: "admin", KC_BOOTSTRAP_ADMIN_PASSWORD: password },
});

async function token(realm, client_id, username) {
  const form = { grant_type: "password", client_id, username, password };
  const { status, body } = await request(`${origin}/realms/${realm}/protocol/openid-connect/token`, { form });
  assert.equal(status, 200, JSON.stringify(body));
  return body.access_token;
}

async function admin(path, options) {
  const headers = { authorization: `Bearer ${await token("master", "admin-cli", "admin")}` };
  const { status, body } = await request(`${origin}/admin/realms${path}`, { ...options, headers });
  assert.ok(status < 300, `${path}: ${status} ${JSON.stringify(body)}`);
  return body;
}

/** Signs a user in. `boss` is an admin, with so many roles that the token exceeds 4 KiB. */
export const signIn = (user, audience = "chat") => token("shop", `${audience}-app`, user);

/** Publishes a new key and signs with it at once. */
export async function rotate() {
  const key = { name: "next", providerId: "rsa-generated", providerType: "org.keycloak.keys.KeyProvider" };
  await admin("/shop/components", { json: { ...key, config: { priority: ["200"] } } });
}

/** Withdraws the first key. */
export async function retire() {
  const [first] = await admin("/shop/components?name=rsa-generated");
  await admin(`/shop/components/${first.id}`, { method: "DELETE" });
}

const roles = ["chat-admin", ...Array.from({ length: 120 }, (_, number) => `manager-of-department-${number}`)];
const client = (audience) => {
  const config = { "included.custom.audience": audience, "access.token.claim": "true" };
  const mapper = { name: "audience", protocol: "openid-connect", protocolMapper: "oidc-audience-mapper", config };
  return { clientId: `${audience}-app`, publicClient: true, directAccessGrantsEnabled: true, protocolMappers: [mapper] };
};
const user = (username) => ({
  username,
  enabled: true,
  firstName: username,
  lastName: "Example",
  email: `${username}@example.com`,
  credentials: [{ type: "password", value: password }],
  realmRoles: username === "boss" ? roles : ["default-roles-shop"],
});
await eventually(() => token("master", "admin-cli", "admin"), 600);
await admin("", {
  json: {
    realm: "shop",
    enabled: true,
    roles: { realm: roles.map((name) => ({ name })) },
    clients: ["chat", "mail"].map(client),
    users: ["ann", "boss"].map(user),
  },
});
assert.ok((await signIn("boss")).length > 4096);
