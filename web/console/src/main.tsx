// The operator console (docs/operations/console.md).

import "../../shared/theme.css";
import "./layout.css";
import "./parts/parts.css";
import { render, type VNode } from "preact";
import { followAddress } from "./route.js";
import { identity } from "./session.js";
import { Shell } from "./shell.js";
import { SignIn } from "./views/sign-in.js";

function Console(): VNode {
  const me = identity.value;
  return me ? <Shell key={me.token} me={me} /> : <SignIn />;
}

followAddress();
addEventListener("hashchange", followAddress);
render(<Console />, document.getElementById("app") ?? document.body);
