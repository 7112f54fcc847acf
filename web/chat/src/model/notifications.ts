// Tells of new messages while the user is elsewhere: in the tab's title, and by notifications of the system.

import { effect, signal } from "@preact/signals";
import { type Event, isPostsChannel, Relation } from "@stentor/client";
import { summary } from "../text/words.js";
import { t } from "../texts/index.js";
import { notifications } from "./account.js";
import { isAttended } from "./attention.js";
import type { Chat } from "./chat.js";
import { mentions, type Room } from "./room.js";

interface Worker {
  registration: ServiceWorkerRegistration;
  /** What it calls this page. */
  tab: string;
}

interface TrustedTypes {
  createPolicy<Rules>(name: string, rules: Rules): Rules;
}

export const CAN_NOTIFY: boolean = "Notification" in window && "serviceWorker" in navigator;

export function isNotifying(): boolean {
  return notifications.value === "on" && CAN_NOTIFY && Notification.permission === "granted";
}

let worker: Promise<Worker> | undefined;

async function startWorker(): Promise<Worker> {
  const rules = { createScriptURL: (_: string): string => "worker.js" };
  const policy = (window as { trustedTypes?: TrustedTypes }).trustedTypes?.createPolicy("worker", rules) ?? rules;
  await navigator.serviceWorker.register(policy.createScriptURL(""));
  const registration = await navigator.serviceWorker.ready;
  return new Promise((resolve) => {
    navigator.serviceWorker.addEventListener(
      "message",
      ({ data }) => data.tab && resolve({ registration, tab: data.tab }),
    );
    registration.active?.postMessage("who");
  });
}

/** One notification for each conversation, however many tabs there are. */
function tagOf(room: Room): string {
  return `${room.chat.user}/${room.id}`;
}

async function show(room: Room, event: Event): Promise<void> {
  worker ??= startWorker();
  const { registration, tab } = await worker;
  if (room.unread.read.value >= event.seq) return;
  const { label: name } = room.chat.people;
  // The system may keep a notification for longer than such a message lives.
  const words = event.vanishesMs ? t.list.newMessage : summary(event, name);
  const body = room.partner ? words : `${name(event.sender)}: ${words}`;
  const data = { tab, conversation: room.id, seq: event.seq };
  await registration.showNotification(room.title, { body, data, tag: tagOf(room), icon: "icon.svg", dir: "auto" });
}

async function withdraw(room: Room, isOver: (seq: bigint) => boolean): Promise<void> {
  const shown = await (await worker)?.registration.getNotifications({ tag: tagOf(room) });
  for (const notification of shown ?? []) if (isOver(notification.data.seq)) notification.close();
}

export function notifyOf(chat: Chat): void {
  effect(() => {
    if (chat.status.value.state === "closed") return;
    const unread = chat.unread.value.conversations;
    document.title = `${unread ? `(${unread}) ` : ""}${chat.people.name(chat.user)} · Stentor`;
  });
  if (!CAN_NOTIFY) return;
  navigator.serviceWorker.onmessage = ({ data }) => data.open && chat.open(data.open);
  // Where the browser refuses notifications after all, the title still tells.
  const ignore = (): void => {};
  const notified = signal(new Map<Room, bigint>());
  effect(() => {
    for (const [room, newest] of notified.value) {
      const read = chat.isSignedOut.value ? newest : room.unread.read.value;
      if (read >= newest && notified.value.delete(room)) withdraw(room, (seq) => seq <= read).catch(ignore);
    }
  });
  chat.client.on("message", async (event, conversation) => {
    const status = chat.status.value;
    // What a page finds when it is opened is no news.
    const isNews = chat.isListed.value && (document.hidden || (status.state === "online" && status.upToDate));
    const isSeen = isAttended.value && chat.current.value?.id === conversation;
    if (!isNotifying() || !isNews || isSeen || event.silent || event.sender === chat.user) return;
    const listed = (await chat.stores.inbox.load(conversation))?.conversation;
    if (!listed || isPostsChannel(listed) || listed.view?.declined) return;
    if (listed.view?.muted && !mentions(event, chat.user)) return;
    const room = chat.room(conversation);
    const shown = (): void => {
      notified.value = new Map(notified.value).set(room, event.seq);
    };
    show(room, event).then(shown, ignore);
  });

  chat.client.on("event", ({ relation, aboutSeq }, conversation) => {
    if (relation === Relation.DELETED && worker)
      withdraw(chat.room(conversation), (seq) => seq === aboutSeq).catch(ignore);
  });
}
