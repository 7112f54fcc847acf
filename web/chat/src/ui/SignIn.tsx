import type { VNode } from "preact";
import { Form } from "./parts.js";

export function SignIn({ problem, onToken }: { problem: string; onToken: (token: string) => void }): VNode {
  return (
    <main class="sign-in">
      <img src="icon.svg" alt="" width="56" height="56" />
      <h1>Stentor</h1>
      <p class="quiet">
        Open the address that you were given, or paste a token. In development,{" "}
        <code>stentor token --user NAME --device browser</code> prints one.
      </p>
      {problem && (
        <p role="alert" class="problem">
          {problem}
        </p>
      )}
      <Form action="Sign in" onSubmit={(field) => onToken(field("token"))}>
        <label>
          Token
          <input name="token" type="password" autocomplete="off" required />
        </label>
      </Form>
    </main>
  );
}
