// Chinese texts: spaces, posts, invitations and moderation.

import type { Catalogue } from "../en/index.js";

export const spaces: Catalogue["spaces"] = {};
