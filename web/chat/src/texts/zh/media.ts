// Chinese texts: files, players, recording, stickers and locations.

import type { Catalogue } from "../en/index.js";

export const media: Catalogue["media"] = {};
