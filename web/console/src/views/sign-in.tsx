// The form for an admin token.

import type { VNode } from "preact";
import { Brand, Problem, submitted, Title } from "../parts/basic.js";
import { rejection, signIn } from "../session.js";

export function SignIn(): VNode {
  return (
    <main class="sign-in">
      <form class="card" onSubmit={submitted((field) => signIn(field("token")))}>
        <Brand text="Stentor console" />
        <Title text="Sign in" />
        {rejection.value && <Problem failure={rejection.value} />}
        <label>
          Admin token
          <input name="token" type="password" required autocomplete="off" />
        </label>
        <button type="submit" class="primary">
          Sign in
        </button>
        <p class="quiet">
          <code>stentor token --admin</code> prints one. It is kept in this tab only.
        </p>
      </form>
    </main>
  );
}
