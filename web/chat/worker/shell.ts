// Serves the chat's files. The gateway comes first, so that a reload gets an upgrade; without it, the copies that a page has
// stored are used.

/** The same as in the page. */
const CACHE = "stentor-chat";
/** A gateway that has not begun to respond by then counts as unreachable. */
const PATIENCE_MS = 3_000;

/** Pages that were opened from the copies. They get their other files from there too. */
const offlinePages = new Set<string>();

async function copyOf(url: string): Promise<Response | undefined> {
  const options = { cacheName: CACHE, ignoreSearch: true, ignoreVary: true };
  return caches.match(url.replace(/\/index\.html(?=$|[?#])/, "/"), options).catch(() => undefined);
}

async function respond({ request, clientId, resultingClientId }: FetchEvent): Promise<Response> {
  const stored = copyOf(request.url);
  if (offlinePages.has(clientId) && request.mode !== "navigate") return (await stored) ?? fetch(request);
  const fetched = fetch(request);
  const late = new Promise<undefined>((resolve) => setTimeout(resolve, PATIENCE_MS));
  const response = await Promise.race([fetched.catch(() => undefined), late]);
  // A proxy responds with 502 to 504 for a gateway that is down.
  const copy = response && response.status < 500 ? undefined : await stored;
  if (copy && request.mode === "navigate") offlinePages.add(resultingClientId);
  return copy ?? fetched;
}

export function onFetch(event: FetchEvent, scope: string): void {
  const { method, url, cache, mode } = event.request;
  const isUpdate = cache === "no-cache" && mode === "cors" && !event.request.destination;
  if (method === "GET" && url.startsWith(scope) && !isUpdate) event.respondWith(respond(event));
}
