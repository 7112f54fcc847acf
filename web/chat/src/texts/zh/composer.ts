// Chinese texts: the composer and the emoji picker.

import type { Catalogue } from "../en/index.js";

export const composer: Catalogue["composer"] = {};
