// What the page and the service worker share: how a notification is shown, and their messages to each other.

/** Two notices of one calendar event within this time are of the same reminder. */
const SAME_REMINDER_MS = 120_000;
const LOOKS = { icon: "icon-192.png", badge: "badge.png", dir: "auto" } as const;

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
  /** It replaces the shown one also if that is as new: its message was edited or deleted. */
  isUpdate?: boolean;
}

/** A call that rings for a user. */
export interface Ring {
  user: string;
  conversation: string;
  call: number;
}

/** From the service worker to a page. A page answers `ask` on the message's port. */
export interface WorkerMessage {
  ask?: Subject;
  /** A notification is on screen now. */
  shown?: Subject;
  /** The conversation of a clicked notification. */
  open?: string;
  user?: string;
  /** A button of a ring's notification. It is never part of an address, where a link could switch the camera on. */
  call?: { conversation: string; call: number; action: "answer" | "decline" };
  /** A ring's notification is on screen now. */
  rings?: Ring;
  /** The push subscription has changed. */
  resubscribe?: boolean;
}

export interface PageAnswer {
  user: string;
  /** The page has notified of the message, or knows that it is read or deleted. */
  isHandled: boolean;
}

/** One notification for each conversation, however many tabs there are. */
function tagOf({ user, conversation }: Omit<Subject, "seq">): string {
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
    const { user, conversation, seq, timeMs, isUpdate } = notice;
    // An update can overtake the push of its message, which must still alert.
    const isAsNew = ({ data }: Notification): boolean => (data?.isUpdate ? data.seq > seq : data?.seq >= seq);
    const newer = conversation && !isUpdate ? shown.find(isAsNew) : undefined;
    const options = {
      tag,
      body: newer?.body ?? notice.body,
      data: newer?.data ?? { user, conversation, seq, isUpdate },
      timestamp: timeMs,
      renotify: !newer && !isUpdate,
      silent: !!newer || notice.isSilent,
      ...LOOKS,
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

/**
 * Shows the reminder of the calendar event `seq`. Later messages and reading leave it on screen. The page and a push can both
 * tell of it, and it alerts once.
 */
export function presentReminder(registration: ServiceWorkerRegistration, notice: Notice): Promise<void> {
  const { user, conversation, seq, title, body, timeMs } = notice;
  const tag = `reminder:${tagOf(notice)}/${seq}`;
  return locked(async () => {
    const shown = await registration.getNotifications({ tag });
    const isNew = !shown.some(({ data }) => Math.abs(data?.remindedMs - timeMs) < SAME_REMINDER_MS);
    const data = { user, conversation, seq, remindedMs: timeMs };
    const options = { ...LOOKS, tag, body, data, renotify: isNew, silent: !isNew || notice.isSilent };
    if (!("renotify" in Notification.prototype)) for (const old of shown) old.close();
    await registration.showNotification(title, options);
  });
}

function ringTagOf(ring: Ring): string {
  return `call:${tagOf(ring)}`;
}

/** Shows a ring, which alerts once for each call. Without `buttons`, it tells why the ring has stopped. */
export function presentRing(
  registration: ServiceWorkerRegistration,
  ring: Ring & Pick<Notice, "title" | "body" | "isSilent">,
  buttons?: { answer: string; decline: string },
): Promise<void> {
  const { user, conversation, call } = ring;
  return locked(async () => {
    const tag = ringTagOf(ring);
    const shown = await registration.getNotifications({ tag });
    const isNew = !!buttons && !shown.some(({ data }) => data?.call >= call);
    // Pushes can arrive out of order, and each must show something.
    const newer = shown.find(({ data }) => data?.call > call || (data?.call === call && data.isOver));
    const data = newer?.data ?? { user, conversation, seq: call, call, isOver: !buttons, buttons };
    const options = {
      tag,
      data,
      body: newer?.body ?? ring.body,
      actions: data.buttons ? ["answer", "decline"].map((action) => ({ action, title: data.buttons[action] })) : [],
      requireInteraction: !data.isOver,
      renotify: isNew,
      silent: !isNew || ring.isSilent,
      ...LOOKS,
    };
    if (!("renotify" in Notification.prototype)) for (const old of shown) old.close();
    await registration.showNotification(newer?.title ?? ring.title, options);
  });
}

/** Closes the notification of this ring, or of an earlier one in its conversation. */
export async function withdrawRing(registration: ServiceWorkerRegistration | undefined, ring: Ring): Promise<void> {
  const close = async (): Promise<void> => {
    const shown = await registration?.getNotifications({ tag: ringTagOf(ring) });
    for (const notification of shown ?? []) if (notification.data?.call <= ring.call) notification.close();
  };
  if (registration) await locked(close);
}

/** The number on the icon of the installed app; 0 removes it. */
export async function setBadge(count: number): Promise<void> {
  await navigator.setAppBadge?.(count).catch(() => {});
}
