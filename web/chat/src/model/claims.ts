// Fills the user's profile from the claims of the identity provider.

import { type Client, type Profile, StentorError } from "@stentor/client";

/** The custom field with the provider's name for the user. A display name that differs from it was chosen by the user. */
const GIVEN_NAME = "provider_name";

export interface Claimed {
  name: string;
  username: string;
  email: string;
}

type Change = Partial<Pick<Profile, "name" | "fields">>;

export function claimed(claims: Record<string, unknown>): Claimed {
  const text = (name: string): string => {
    const value = claims[name];
    // 64 characters always fit into a name's 256 bytes.
    return typeof value === "string" ? [...value.trim()].slice(0, name === "email" ? 254 : 64).join("") : "";
  };
  const whole = `${text("given_name")} ${text("family_name")}`.trim();
  return {
    name: text("name") || whole || text("nickname") || text("preferred_username"),
    username: text("preferred_username"),
    email: claims.email_verified === false ? "" : text("email"),
  };
}

/** One change per field, since the app's policy may keep any of them for the backend. */
export function changes(profile: Change | undefined, { name, username, email }: Claimed): Change[] {
  const fields = profile?.fields ?? {};
  const isChosen = !!profile?.name && profile.name !== fields[GIVEN_NAME];
  const named = name && !isChosen && profile?.name !== name ? [{ name }] : [];
  const differing = Object.entries({ [GIVEN_NAME]: name, username, email }).filter(
    ([field, value]) => value && fields[field] !== value,
  );
  return [...named, ...differing.map(([field, value]) => ({ fields: { [field]: value } }))];
}

/** Throws only what may pass. */
export async function applyClaims(client: Client, claims: Claimed): Promise<void> {
  const { profiles } = await client.getProfiles({});
  for (const profile of changes(profiles[0]?.profile, claims)) {
    await client.updateProfile({ profile }).catch((error) => {
      const isFinal = error instanceof StentorError && ["ADMIN_ONLY", "BAD_PROFILE"].includes(error.reason);
      if (!isFinal) throw error;
    });
  }
}
