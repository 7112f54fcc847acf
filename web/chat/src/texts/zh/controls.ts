// Chinese texts: the menus and settings of messages and conversations.

import type { Catalogue } from "../en/index.js";

export const controls: Catalogue["controls"] = {};
