// What a token says of itself. Only the cluster can tell whether that is true.

export interface Identity {
  token: string;
  app: string;
  user: string;
  device: string;
  kid: string;
}

function field(part: string, name: string): string {
  const bytes = Uint8Array.from(atob(part.replaceAll("-", "+").replaceAll("_", "/")), (byte) => byte.charCodeAt(0));
  const value: unknown = JSON.parse(new TextDecoder().decode(bytes))[name];
  return typeof value === "string" ? value : "";
}

/** Nothing for a text that is no JWT. */
export function identify(token: string): Identity | undefined {
  const [, head, body] = /^([\w-]+)\.([\w-]+)\.[\w-]+$/.exec(token) ?? [];
  if (!head || !body) return undefined;
  try {
    return {
      token,
      app: field(body, "app"),
      user: field(body, "sub"),
      device: field(body, "dev"),
      kid: field(head, "kid"),
    };
  } catch {
    return undefined;
  }
}
