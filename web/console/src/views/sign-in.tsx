// Sign-in at the provider, or with an admin token.

import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { beginSignIn, type Provider, provider } from "../../../shared/oidc.js";
import { progress } from "../../../shared/sign-out.js";
import { Brand, Problem, submitted, Title } from "../parts/basic.js";
import { failureOfSignIn, rejection, signIn } from "../session.js";

const SIGNED_OUT = {
  working: "Signing out…",
  done: "You are signed out.",
  waiting:
    "A server cannot be reached, so your session has not ended there yet. This page keeps the token only to revoke it, and keeps trying.",
};

export function SignIn(): VNode {
  const [named, setNamed] = useState<Provider>();
  useEffect(() => void provider().then(setNamed), []);
  const leave = (): Promise<unknown> =>
    beginSignIn("console", location.hash).catch((error) => (rejection.value = failureOfSignIn(error)));
  const now = progress.value;
  return (
    <main class="sign-in">
      <form class="card" onSubmit={submitted((field) => signIn(field("token")))}>
        <Brand text="Stentor console" />
        <Title text="Sign in" />
        {rejection.value && <Problem failure={rejection.value} />}
        {now && (
          <p role="status">
            {now.state === "refused" ? `The token stays valid until it expires: ${now.cause}.` : SIGNED_OUT[now.state]}
          </p>
        )}
        {named && (
          <button type="button" class="primary" disabled={now?.state === "working"} onClick={leave}>
            Sign in with {named.name ?? "single sign-on"}
          </button>
        )}
        <label>
          Admin token
          <input name="token" type="password" required autocomplete="off" />
        </label>
        <button type="submit" class={named ? undefined : "primary"}>
          Sign in
        </button>
        <p class="quiet">
          <code>stentor token --admin</code> prints one. It is kept in this tab only, and signing out revokes it.
        </p>
      </form>
    </main>
  );
}
