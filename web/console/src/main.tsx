// The operator console (docs/operations/console.md).

import "../../shared/theme.css";
import "./layout.css";
import "./parts/parts.css";
import { render, type VNode } from "preact";
import { takeCallback } from "../../shared/oidc.js";
import { settle } from "../../shared/sign-out.js";
import { followAddress } from "./route.js";
import { arrive, identity, isArriving, resume } from "./session.js";
import { Shell } from "./shell.js";
import { SignIn } from "./views/sign-in.js";

function Console(): VNode | null {
  if (isArriving.value) return null;
  const me = identity.value;
  return me ? <Shell key={me.token} me={me} /> : <SignIn />;
}

const callback = takeCallback();
resume();
void settle();
if (callback?.attempt?.returnTo.startsWith("#/")) history.replaceState(null, "", callback.attempt.returnTo);
if (callback) void arrive(callback);
followAddress();
addEventListener("hashchange", followAddress);
render(<Console />, document.getElementById("app") ?? document.body);
