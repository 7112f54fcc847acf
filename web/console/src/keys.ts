// Changes of an app's keys. `PutApp` replaces all of them, so each change here throws where it would lose one unasked, or
// lock the operator out.

import type { Identity } from "./token.js";

export interface Key {
  kid: string;
  algorithm: string;
  publicKeyPem: string;
}
export interface Keyed {
  app: string;
  keys: Key[];
}

function keysOf(apps: Keyed[], app: string): Key[] {
  const found = apps.find((known) => known.app === app);
  if (!found) throw new Error(`There is no app ${app}.`);
  return found.keys;
}

function checked(key: Key): Key {
  if (key.publicKeyPem.includes("PRIVATE KEY"))
    throw new Error("This is a private key. It was not sent. Paste its public key.");
  return key;
}

export function newApp(apps: Keyed[], app: string, key: Key): Keyed {
  if (apps.some((known) => known.app === app)) throw new Error(`The app ${app} exists already.`);
  return { app, keys: [checked(key)] };
}

export function withKey(apps: Keyed[], app: string, key: Key): Keyed {
  const keys = keysOf(apps, app);
  if (keys.some(({ kid }) => kid === key.kid)) throw new Error(`The app has a key ${key.kid} already.`);
  return { app, keys: [...keys, checked(key)] };
}

export function withoutKey(apps: Keyed[], me: Identity, kid: string): Keyed {
  if (kid === me.kid) {
    throw new Error(
      "This key has signed your token: removing it would lock you out. Sign in with a token of another key first.",
    );
  }
  return { app: me.app, keys: keysOf(apps, me.app).filter((key) => key.kid !== kid) };
}
