// Stores the chat's own files, so that the service worker can open it without a connection. They hold nothing of any user.

import { startWorker } from "./worker.js";

/** The same as in the service worker. */
const CACHE = "stentor-chat";
const FOLDER = new URL(".", location.href).href;
/** Other files are stored once the page has loaded them. */
const ALWAYS = ["", "chat.js", "chat.css", "runtime.js", "mls-worker.js", "emoji.js", "icon.svg"].map(
  (name) => FOLDER + name,
);
const OF_THE_CHAT = /\.(js|css|wasm)$/;

let last: Promise<void> | undefined;

/** Brings all stored files to the gateway's version, or none of them: a mix of two versions might not start. */
async function update(loaded: string[]): Promise<void> {
  const cache = await caches.open(CACHE);
  const stored = (await cache.keys()).map(({ url }) => url).filter((url) => url.startsWith(FOLDER));
  const changed: string[] = [];
  for (const url of new Set([...ALWAYS, ...stored, ...loaded])) {
    const [old, fresh] = await Promise.all([cache.match(url, { ignoreVary: true }), fetch(url, { method: "HEAD" })]);
    if (fresh.status === 404) await cache.delete(url, { ignoreVary: true });
    else if (!fresh.ok || fresh.redirected) return;
    else if (!fresh.headers.has("etag") || fresh.headers.get("etag") !== old?.headers.get("etag")) changed.push(url);
  }
  // The service worker never answers a request with `no-cache` from its own copy.
  await cache.addAll(changed.map((url) => new Request(url, { cache: "no-cache" })));
}

/** Call it when the chat is connected. Without a secure context, or if storage is blocked, the chat opens only online. */
export function keepShell(): void {
  if (last || !("serviceWorker" in navigator && "caches" in window)) return;
  const ignore = (): void => {};
  last = startWorker()
    .then(() => update([]), ignore)
    .catch(ignore);
  const known = new Set(ALWAYS);
  new PerformanceObserver((list) => {
    const names = list.getEntries().map(({ name }) => name);
    const loaded = names.filter((url) => url.startsWith(FOLDER) && OF_THE_CHAT.test(url) && !known.has(url));
    for (const url of loaded) known.add(url);
    if (loaded.length) last = last?.then(() => update(loaded)).catch(ignore);
  }).observe({ type: "resource", buffered: true });
}
