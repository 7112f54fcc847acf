// Servers of the tests themselves.

import { once } from "node:events";
import type { Server } from "node:net";

// Each worker counts up from its own port, above Linux's ephemeral range.
const PORTS = { first: 61_000, perWorker: 200, workers: 20 };
let nextPort = PORTS.first + (Number(process.env.TEST_WORKER_INDEX ?? 0) % PORTS.workers) * PORTS.perWorker;

/**
 * Listens on a free port of loopback, and returns it. Pages, bots and webhooks keep retrying a server that has closed, so the
 * port is one that no earlier test had.
 */
export async function listen(server: Server): Promise<number> {
  const port = nextPort++;
  try {
    await once(server.listen(port, "127.0.0.1"), "listening");
    return port;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE") throw error;
    return listen(server);
  }
}
