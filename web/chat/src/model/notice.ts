// What the page and the service worker share: how a notification is shown, and their messages to each other.

/** One message of a user's conversation. It is the `data` of a notification. */
export interface Subject {
  user: string;
  /** Empty for a test. */
  conversation: string;
  seq: number;
}

export interface Notice extends Subject {
  title: string;
  body: string;
  timeMs: number;
  isSilent: boolean;
}

/** From the service worker to a page. A page answers `ask` on the message's port. */
export interface WorkerMessage {
  ask?: Subject;
  /** A notification is on screen now. */
  shown?: Subject;
  /** The conversation of a clicked notification. */
  open?: string;
  user?: string;
  /** The push subscription has changed. */
  resubscribe?: boolean;
}

export interface PageAnswer {
  user: string;
  /** The page has notified of the message, or knows that it is read or deleted. */
  isHandled: boolean;
}

/** One notification for each conversation, however many tabs there are. */
export function tagOf({ user, conversation }: Omit<Subject, "seq">): string {
  return `${user}/${conversation}`;
}

/** Tabs and the service worker take turns: Chromium can lose a notification that is listed while it is being shown. */
function locked<T>(work: () => Promise<T>): Promise<T> {
  return navigator.locks ? navigator.locks.request("stentor.notifications", work) : work();
}

export async function onScreen(registration: ServiceWorkerRegistration | undefined): Promise<Notification[]> {
  return registration ? locked(() => registration.getNotifications()) : [];
}

/**
 * Shows a notice in place of the conversation's last one. If that is as new, it is shown again without an alert: browsers
 * end the subscription of a service worker that shows nothing after a push.
 */
export function present(registration: ServiceWorkerRegistration, notice: Notice): Promise<void> {
  const tag = tagOf(notice);
  return locked(async () => {
    const shown = await registration.getNotifications({ tag });
    const newer = shown.find(({ data }) => notice.conversation && data?.seq >= notice.seq);
    const { user, conversation, seq, timeMs } = notice;
    const options = {
      tag,
      body: newer?.body ?? notice.body,
      data: newer?.data ?? { user, conversation, seq },
      timestamp: timeMs,
      renotify: !newer,
      silent: !!newer || notice.isSilent,
      icon: "icon-192.png",
      badge: "badge.png",
      dir: "auto" as const,
    };
    // Safari does not replace by tag.
    if (!("renotify" in Notification.prototype)) for (const old of shown) old.close();
    await registration.showNotification(newer?.title ?? notice.title, options);
  });
}

/** Closes a conversation's notification if it is about a message for which `isOver` holds. */
export async function withdraw(
  registration: ServiceWorkerRegistration | undefined,
  of: Omit<Subject, "seq">,
  isOver: (seq: number) => boolean,
): Promise<void> {
  const close = async (): Promise<void> => {
    const shown = await registration?.getNotifications({ tag: tagOf(of) });
    for (const notification of shown ?? []) if (isOver(Number(notification.data?.seq))) notification.close();
  };
  if (registration) await locked(close);
}

/** The number on the icon of the installed app; 0 removes it. */
export async function setBadge(count: number): Promise<void> {
  await navigator.setAppBadge?.(count).catch(() => {});
}
