// The chat's service worker: shows push notifications, and leads from a notification to its conversation. It has no
// `fetch` handler and no cache, so the chat always comes from the gateway. Its settings are the query of its own URL.

import {
  type Notice,
  onScreen,
  type PageAnswer,
  present,
  type Subject,
  setBadge,
  type WorkerMessage,
  withdraw,
} from "../src/model/notice.js";
import { type Payload, parsePayload, wordsOf } from "../src/text/push.js";

declare const self: ServiceWorkerGlobalScope;

/** A frozen tab never answers. */
const ANSWER_MS = 300;

const settings = new URLSearchParams(self.location.search);

/** The chat's tabs, the most recently focused one first. */
async function pages(): Promise<WindowClient[]> {
  const all = await self.clients.matchAll({ type: "window", includeUncontrolled: true });
  return all.filter(({ url }) => url.startsWith(self.registration.scope));
}

async function tell(message: WorkerMessage): Promise<void> {
  for (const page of await pages()) page.postMessage(message);
}

function ask(page: WindowClient, subject: Subject): Promise<PageAnswer | undefined> {
  return new Promise((resolve) => {
    const { port1, port2 } = new MessageChannel();
    port1.onmessage = ({ data }) => resolve(data);
    setTimeout(resolve, ANSWER_MS);
    page.postMessage({ ask: subject } satisfies WorkerMessage, [port2]);
  });
}

async function onPush(payload: Payload): Promise<void> {
  const { user = "", conversation = "", seq = 0, timeMs = Date.now() } = payload;
  const subject = { user, conversation, seq };
  const answers = conversation ? await Promise.all((await pages()).map((page) => ask(page, subject))) : [];
  const isHandled = answers.some((answer) => answer?.user === user && answer.isHandled);
  const before = await onScreen(self.registration);
  const isSilent = isHandled || settings.get("sound") === "off";
  const notice: Notice = { ...subject, ...wordsOf(payload, settings.get("language") ?? ""), timeMs, isSilent };
  await present(self.registration, notice);
  // The user has dismissed the page's notification, or has read the message since.
  const wasShown = before.some(({ data }) => data?.user === user && data.conversation === conversation);
  if (isHandled && !wasShown) return withdraw(self.registration, subject, (shown) => shown === seq);
  // An open page has the newer count.
  if (payload.badge !== undefined && !answers.some((answer) => answer?.user === user)) await setBadge(payload.badge);
  if (conversation) await tell({ shown: subject });
}

async function bringUp(subject: Subject): Promise<unknown> {
  const all = await pages();
  const answers = await Promise.all(all.map((page) => ask(page, subject)));
  // A tab that is silent may be frozen. It gets the message when it wakes.
  const page = all.find((_, at) => answers[at]?.user === subject.user) ?? all.find((_, at) => !answers[at]);
  const fragment = subject.conversation && `#${new URLSearchParams({ open: subject.conversation })}`;
  if (!page) return self.clients.openWindow(`./${fragment}`);
  page.postMessage({ open: subject.conversation, user: subject.user } satisfies WorkerMessage);
  return page.focus();
}

self.addEventListener("install", () => self.skipWaiting());

self.addEventListener("push", (event) => event.waitUntil(onPush(parsePayload(event.data?.text()))));

self.addEventListener("notificationclick", (event) => {
  event.notification.close();
  event.waitUntil(bringUp(event.notification.data));
});

// The worker has no token. An open tab registers a new subscription at once, and otherwise the next visit does.
self.addEventListener("pushsubscriptionchange", (event) => event.waitUntil(tell({ resubscribe: true })));

// A tab of release 0.2 waits for its own id before it shows notifications.
self.addEventListener("message", ({ source }) => source instanceof Client && source.postMessage({ tab: source.id }));
