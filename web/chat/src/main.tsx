// The chat's start: who is signed in, and where the address wants to go.

import { Client } from "@stentor/client";
import { render } from "preact";
import { takeFragment } from "../../shared/address.js";
import "../../shared/theme.css";
import { browserDevice, forgetToken, forgetUser, keepToken, keptToken } from "./model/account.js";
import { Chat } from "./model/chat.js";
import { notifyOf } from "./model/notifications.js";
import "./styles/layout.css";
import "./styles/messages.css";
import "./styles/dialogs.css";
import { sentence } from "./text/words.js";
import { App } from "./ui/App.js";
import { SignIn } from "./ui/SignIn.js";

/** A conversation that is further behind is read from history instead of being streamed. */
const MAX_BACKLOG = 100;
const ENDS_TOKEN = ["TOKEN_EXPIRED", "TOKEN_REVOKED", "UNAUTHENTICATED", "UNKNOWN_DEVICE"];

const root = document.getElementById("app") as HTMLElement;
const fragment = takeFragment();

function ask(problem = ""): void {
  document.title = "Stentor";
  render(<SignIn problem={problem} onToken={begin} />, root);
}

function begin(token: string): void {
  let user: string;
  try {
    user = keepToken(token, false).user;
  } catch (error) {
    ask(sentence(error));
    return;
  }
  const url = new URL("..", location.href).href;
  const client = new Client({ url, token, device: browserDevice, maxBacklog: MAX_BACKLOG });
  const chat = new Chat(client, user);
  client.ready.then(
    () => keepToken(token, true),
    () => {},
  );
  chat.isSignedOut.subscribe((isSignedOut) => {
    if (!isSignedOut) return;
    forgetUser();
    ask();
  });
  client.on("status", (status) => {
    if (status.state !== "closed" || !ENDS_TOKEN.includes(status.refusal.reason)) return;
    forgetToken(token);
    // Another tab may have brought a better token of this device.
    const better = keptToken();
    if (better && better !== token) begin(better);
    else ask(sentence(status.refusal.message));
  });
  notifyOf(chat);
  void chat.arrive(fragment.get("open") ?? history.state?.open, fragment.has("token") ? fragment.get("with") : null);
  render(<App key={token} chat={chat} invitation={fragment.get("join")} />, root);
}

// An address that differs only behind its `#` loads no page.
addEventListener("hashchange", () => location.hash && location.reload());
root.replaceChildren();
const token = fragment.get("token") ?? keptToken();
if (token) begin(token);
else ask();
