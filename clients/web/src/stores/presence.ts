// The presence of the users whom the client watches.

import { equals } from "@bufbuild/protobuf";
import type { Client } from "../client.js";
import { type UserPresence, UserPresenceSchema } from "../gen/stentor/v1/client_pb.js";
import { Cell, Lazy, type ReadableStore } from "./store.js";

export class PresenceStore {
  readonly #cells = new Lazy(() => new Cell<UserPresence | undefined>(undefined));

  constructor(client: Client) {
    client.on("presence", (users) => {
      for (const presence of users) {
        const cell = this.#cells.of(presence.user);
        const before = cell.getSnapshot();
        if (!before || !equals(UserPresenceSchema, before, presence)) cell.set(presence);
      }
    });
  }

  /** The last known presence; undefined until `Client.watchPresence` covers the user. */
  of(user: string): ReadableStore<UserPresence | undefined> {
    return this.#cells.of(user);
  }
}
