// Servers of the tests themselves.

import { once } from "node:events";
import type { AddressInfo, Server } from "node:net";

/** Listens on a free port of loopback, and returns it. */
export async function listen(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}
