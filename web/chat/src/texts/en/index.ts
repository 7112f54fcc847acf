// The English catalogue. Its type defines what every other language must provide.

import { account } from "./account.js";
import { bots } from "./bots.js";
import { calls } from "./calls.js";
import { cards } from "./cards.js";
import { composer } from "./composer.js";
import { controls } from "./controls.js";
import { core } from "./core.js";
import { encryption } from "./encryption.js";
import { list } from "./list.js";
import { live } from "./live.js";
import { media } from "./media.js";
import { miniApps } from "./miniApps.js";
import { notify } from "./notify.js";
import { people } from "./people.js";
import { pushed } from "./pushed.js";
import { reports } from "./reports.js";
import { search } from "./search.js";
import { spaces } from "./spaces.js";

export const en = {
  account,
  bots,
  calls,
  cards,
  composer,
  controls,
  core,
  encryption,
  list,
  live,
  media,
  miniApps,
  notify,
  people,
  pushed,
  reports,
  search,
  spaces,
};

export type Catalogue = typeof en;
