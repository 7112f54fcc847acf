// Where XMPP clients sign in, and a user's address there.

import { GATEWAY } from "../../../shared/gateway.js";

/** The `xmpp` of `/sign-in.json`. */
interface Published {
  /** The app of each domain. */
  domains: Record<string, string>;
  port?: number;
  tls_port?: number;
}

export interface XmppService {
  domain: string;
  starttls: string | undefined;
  tls: string | undefined;
  websocket: string;
}

/** The gateway's XMPP service for an app, if it has one. */
export async function xmppService(app: string): Promise<XmppService | undefined> {
  const response = await fetch(new URL("sign-in.json", GATEWAY));
  const published: Published | undefined = (await response.json()).xmpp;
  const domain = Object.entries(published?.domains ?? {}).find(([, its]) => its === app)?.[0];
  if (!published || !domain) return undefined;
  const at = (port?: number): string | undefined => (port ? `${GATEWAY.hostname}:${port}` : undefined);
  const websocket = new URL("xmpp-websocket", GATEWAY).href.replace(/^http/, "ws");
  return { domain, starttls: at(published.port), tls: at(published.tls_port), websocket };
}

/** A user's JID, spelled as in `extensions/xmpp/src/jid.rs`. */
export function jid(user: string, domain: string): string {
  const spell = (byte: number): string => {
    const character = String.fromCharCode(byte);
    return /[a-z0-9._-]/.test(character) ? character : `%${byte.toString(16).padStart(2, "0")}`;
  };
  return `${Array.from(new TextEncoder().encode(user), spell).join("")}@${domain}`;
}
