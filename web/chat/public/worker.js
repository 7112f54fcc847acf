// Brings the user to the conversation of a notification. Phones show notifications only by a service worker.

self.addEventListener("install", () => self.skipWaiting());

// A page does not know its own id, by which its notifications find back to it.
self.addEventListener("message", (event) => event.source.postMessage({ tab: event.source.id }));

self.addEventListener("notificationclick", (event) => {
  event.notification.close();
  event.waitUntil(bringUp(event.notification.data));
});

async function bringUp({ tab, conversation }) {
  const page = await self.clients.get(tab);
  if (!page) return self.clients.openWindow(`./#${new URLSearchParams({ open: conversation })}`);
  page.postMessage({ open: conversation });
  return page.focus();
}
