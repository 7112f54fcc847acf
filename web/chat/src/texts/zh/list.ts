// Chinese texts: the page's frame, the list of conversations and the list of messages.

import type { Catalogue } from "../en/index.js";

export const list: Catalogue["list"] = {};
