// Chinese texts: sign-in and settings.

import type { Catalogue } from "../en/index.js";

export const account: Catalogue["account"] = {};
