// The chat's start: who is signed in, and where the address wants to go.

import type { Refusal } from "@stentor/client";
import { render } from "preact";
import { takeFragment } from "../../shared/address.js";
import { claimsOf, redeem, userOfCode } from "../../shared/gateway.js";
import { type Callback, finishSignIn, provider, takeCallback } from "../../shared/oidc.js";
import { isSignedOut, progress, settle } from "../../shared/sign-out.js";
import "../../shared/theme.css";
import { adoptLeftovers, keptToken } from "./model/account.js";
import { Chat } from "./model/chat.js";
import { showMessage, targetOf } from "./model/links.js";
import { notifyOf } from "./model/notifications.js";
import { ringFor } from "./model/ringing.js";
import {
  dropCredentials,
  keepGrant,
  openSession,
  revokeCredentials,
  type Session,
  signOuts,
  updateProfile,
} from "./model/session.js";
import "./styles/layout.css";
import "./styles/messages.css";
import "./styles/dialogs.css";
import { sentence } from "./text/words.js";
import { language, t } from "./texts/index.js";
import { App } from "./ui/App.js";
import { watched } from "./ui/Live.js";
import { explain, SignIn } from "./ui/SignIn.js";

const ENDS_TOKEN = ["TOKEN_EXPIRED", "TOKEN_REVOKED", "UNAUTHENTICATED", "UNKNOWN_DEVICE", "WRONG_APP"];

const root = document.getElementById("app") as HTMLElement;
const callback = takeCallback();
/** Where the address wants to go. It is used once, and survives the way to the provider and back. */
let fragment = callback ? new URLSearchParams(callback.attempt?.returnTo) : takeFragment();
const link = { token: fragment.get("token"), code: fragment.get("code") };
// Only a link that signs in may start a conversation.
for (const name of link.token || link.code ? ["token", "code"] : ["with"]) fragment.delete(name);
let starts = 0;

function ask(problem = ""): void {
  document.title = "Stentor";
  adoptLeftovers();
  if (history.state?.open && !fragment.has("open")) fragment.set("open", history.state.open);
  render(<SignIn key={++starts} problem={problem} returnTo={String(fragment)} onToken={begin} />, root);
}

function begin(token: string): void {
  let session: Session;
  try {
    if (isSignedOut(token)) throw new Error(t.account.linkSignedOut);
    session = openSession(token);
  } catch (error) {
    ask(sentence(error));
    return;
  }
  progress.value = undefined;
  const [{ client }, start] = [session, ++starts];
  const chat = new Chat(client, session.user);
  const verified = async ({ user }: { user: string }): Promise<void> => {
    if (start !== starts) return;
    // The app takes its users from another claim than `sub`.
    if (user !== session.user && session.user === String(claimsOf(token).sub)) return begin(token);
    fragment = new URLSearchParams();
    if (await updateProfile(session)) chat.people.refresh(user);
  };
  client.ready.then(verified).catch(() => {});
  client.on("status", (status) => {
    if (status.state === "closed" && start === starts) ended(session, status.refusal);
  });
  notifyOf(chat);
  ringFor(chat);
  const linked = targetOf(fragment);
  if (linked) void showMessage(chat, linked);
  else void chat.arrive(fragment.get("open") ?? history.state?.open, fragment.get("with"));
  watched.value = fragment.get("live") ?? "";
  render(<App key={start} chat={chat} invitation={fragment.get("join")} />, root);
}

function ended(session: Session, { reason, message }: Refusal): void {
  if (!ENDS_TOKEN.includes(reason)) return;
  if (reason === "UNKNOWN_DEVICE") revokeCredentials(session);
  dropCredentials(session);
  // Another tab may have brought a better token of this device.
  const better = keptToken();
  if (better && better !== session.token) begin(better);
  else if (reason === "UNKNOWN_DEVICE") ask(t.account.devices.removed);
  else if (session.renewal && reason === "TOKEN_EXPIRED") ask(t.account.sessionEnded);
  else ask(session.renewal ? t.account.clusterRefuses(message) : sentence({ reason, message }));
}

/** The token that the address or the browser has. */
async function arrivingToken(callback: Callback | undefined): Promise<string | undefined> {
  const kept = keptToken();
  if (callback && (callback.attempt || !kept)) {
    const { grant, claims } = await finishSignIn("chat", callback);
    return keepGrant(grant, claims);
  }
  if (!link.code) return link.token ?? kept;
  const { code } = link;
  return redeem(code).catch((error) => {
    // People open their link again while they are still signed in.
    if (kept && claimsOf(kept).sub === userOfCode(code)) return kept;
    throw error;
  });
}

async function start(): Promise<void> {
  const outcome = await arrivingToken(callback).catch((error: unknown) => ({ problem: explain(error) }));
  root.replaceChildren();
  if (typeof outcome === "string") begin(outcome);
  else ask(outcome?.problem);
}

document.documentElement.lang = language === "zh" ? "zh-Hans" : language;
// An address that differs only behind its `#` loads no page.
addEventListener("hashchange", () => location.hash && location.reload());
signOuts.subscribe((count) => {
  if (!count) return;
  fragment = new URLSearchParams();
  history.replaceState(null, "");
  ask();
});
void provider();
void settle();
void start();
