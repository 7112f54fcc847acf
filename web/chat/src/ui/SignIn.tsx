// The page of somebody who is not signed in.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import { CallError } from "../../../shared/gateway.js";
import { beginSignIn, type Provider, ProviderError, provider } from "../../../shared/oidc.js";
import { progress } from "../../../shared/sign-out.js";
import { write } from "../../../shared/storage.js";
import { verifiedUser } from "../model/account.js";
import "../styles/sign-in.css";
import { sentence } from "../text/words.js";
import { LANGUAGE_SETTING, LANGUAGES, language, t } from "../texts/index.js";
import { Form } from "./parts.js";
import { SignOut } from "./SignOut.js";

interface Props {
  problem: string;
  /** The fragment to come back to from the provider. */
  returnTo: string;
  onToken: (token: string) => void;
}

/** Why a sign-in has failed. */
export function explain(error: unknown): string {
  if (error instanceof ProviderError) return t.account.provider[error.fault](error.message);
  if (error instanceof CallError && error.reason === "UNKNOWN_CODE") return t.account.linkUsed;
  return error instanceof CallError && error.retryable ? t.account.linkLater : sentence(error);
}

export function SignIn({ problem: given, returnTo, onToken }: Props): VNode {
  // Null: the gateway names no provider.
  const [named, problem] = [useSignal<Provider | null | undefined>(undefined), useSignal(given)];
  useEffect(() => void provider().then((found) => (named.value = found ?? null)), [named]);
  const form = (
    <Form action={t.account.signIn} onSubmit={(field) => onToken(field("token"))}>
      <label>
        {t.account.token}
        <input name="token" type="password" autocomplete="off" required />
      </label>
    </Form>
  );
  const leave = (): Promise<unknown> =>
    beginSignIn("chat", returnTo).catch((error) => (problem.value = explain(error)));
  return (
    <main class="sign-in">
      <div class="sign-in-card">
        <img src="icon.svg" alt="" width="64" height="64" />
        <h1>{t.account.welcome}</h1>
        {named.value !== undefined && <p class="quiet">{named.value ? t.account.byProvider : t.account.byLink}</p>}
        {problem.value && (
          <p role="alert" class="sign-in-note problem">
            {problem.value}
          </p>
        )}
        <SignedOut />
        {named.value && <ProviderButton name={named.value.name} onClick={leave} />}
        {named.value && (
          <details>
            <summary>{t.account.useToken}</summary>
            {form}
          </details>
        )}
        {named.value === null && form}
        {verifiedUser() && (
          <div class="sign-in-leftovers">
            <p class="quiet">{t.account.leftovers}</p>
            <SignOut label={t.account.removeLeftovers} />
          </div>
        )}
      </div>
      <LanguageChoice returnTo={returnTo} />
    </main>
  );
}

function ProviderButton({ name, onClick }: { name?: string; onClick: () => Promise<unknown> }): VNode {
  const isBusy = useSignal(false);
  // Signing in before the provider's logout would find its session still there.
  const waits = isBusy.value || progress.value?.state === "working";
  const click = async (): Promise<void> => {
    isBusy.value = true;
    await onClick();
    isBusy.value = false;
  };
  return (
    <button type="button" class="primary" disabled={waits} onClick={click}>
      {name ? t.account.signInWith(name) : t.account.signInBySso}
    </button>
  );
}

function SignedOut(): VNode | null {
  const now = progress.value;
  if (!now) return null;
  const isOpen = now.state === "waiting" || now.state === "refused";
  return (
    <p role="status" class={`sign-in-note ${isOpen ? "warning" : ""}`}>
      {now.state === "refused" ? t.account.signOutRefused(now.cause) : t.account.signedOut[now.state]}
    </p>
  );
}

/** Texts are chosen when the page loads, so a change reloads it. */
export function LanguageChoice({ returnTo = "" }: { returnTo?: string }): VNode {
  const choose = (tag: string): void => {
    write("localStorage", LANGUAGE_SETTING, tag);
    if (returnTo) history.replaceState(history.state, "", `#${returnTo}`);
    location.reload();
  };
  return (
    <label>
      {t.account.language}
      <select value={language} onChange={(event) => choose(event.currentTarget.value)}>
        {Object.entries(LANGUAGES).map(([tag, { name }]) => (
          <option key={tag} value={tag} lang={tag}>
            {name}
          </option>
        ))}
      </select>
    </label>
  );
}
