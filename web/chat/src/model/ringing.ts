// Draws attention to an incoming call by a ringtone and a notification of the system, and takes the answer from that
// notification. Only the service worker can answer for the user: an address cannot, since anybody can send a link.

import { computed, effect, signal, untracked } from "@preact/signals";
import { PushLevel } from "@stentor/client";
import type { IncomingCall } from "@stentor/client/calls";
import { t } from "../texts/index.js";
import { accountKey, sound } from "./account.js";
import { isAttended } from "./attention.js";
import type { Chat } from "./chat.js";
import { onScreen } from "./notice.js";
import { notifies } from "./preferences.js";
import { playInOneTab } from "./tones.js";
import { existingWorker, isNotifying, startWorker } from "./worker.js";

interface Choice {
  user: string;
  call: { conversation: string; call: number; action: "answer" | "decline" };
}

/** What the user chose in a notification. It can arrive before the page has signed in. */
const choice = signal<Choice | undefined>(undefined);
navigator.serviceWorker?.addEventListener("message", ({ data }) => {
  if (data?.call) choice.value = data;
});

const ignore = (): void => {};

export function ringFor(chat: Chat): void {
  const { incoming } = chat.calls;
  const key = computed(() => incoming.value[0] && `${incoming.value[0].call} ${incoming.value[0].conversation}`);
  effect(() => {
    const ringing = key.value && incoming.peek()[0];
    if (!ringing) return;
    const over = new AbortController();
    untracked(() => alert(chat, ringing, over.signal).catch(ignore));
    return () => {
      over.abort();
      closeNotification(chat, ringing).catch(ignore);
    };
  });
  effect(() => {
    if (choice.value?.user !== chat.user) return;
    const { conversation, call, action } = choice.value.call;
    const ringing = incoming.value.find((other) => other.conversation === conversation && other.call === BigInt(call));
    if (!ringing) return void chat.calls.manager.refresh(conversation).catch(ignore);
    choice.value = undefined;
    untracked(() => (action === "answer" ? chat.calls.join(ringing, ringing.video) : chat.calls.decline(ringing)));
  });
}

/** The name of the caller, or of the group. */
export function callerOf(chat: Chat, { conversation, from }: IncomingCall): { title: string; isDirect: boolean } {
  const room = chat.room(conversation);
  return { title: room.partner || room.info.value ? room.title : chat.people.label(from), isDirect: !!room.partner };
}

const tagOf = (chat: Chat, { conversation }: IncomingCall): string => `call:${chat.user}/${conversation}`;

/** A muted conversation and quiet hours ring only on the screen. */
async function alert(chat: Chat, ringing: IncomingCall, over: AbortSignal): Promise<void> {
  const { conversation, from, video } = ringing;
  const [item, settings] = await Promise.all([chat.stores.inbox.load(conversation), chat.pushes.load()]);
  const [view, { title, isDirect }] = [item?.conversation.view, callerOf(chat, ringing)];
  const occasion = { level: view?.pushLevel ?? PushLevel.UNSPECIFIED, isMuted: !!view?.muted, isDirect };
  if (!notifies(settings, chat.pushes.device, { ...occasion, isMention: false }, new Date())) return;
  if (sound.value === "on") playInOneTab(chat.calls.current.value ? "knock" : "ring", accountKey("ring"), over);
  if (isAttended.value || !isNotifying()) return;
  const registration = await startWorker();
  if (over.aborted) return;
  const options = {
    tag: tagOf(chat, ringing),
    body: isDirect ? t.calls.incoming(video) : t.calls.incomingFrom(chat.people.label(from), video),
    data: { user: chat.user, conversation, seq: Number(ringing.call), call: Number(ringing.call) },
    actions: [
      { action: "answer", title: t.calls.answer },
      { action: "decline", title: t.calls.decline },
    ],
    requireInteraction: true,
    silent: sound.value !== "on",
    icon: "icon-192.png",
    badge: "badge.png",
  };
  await registration.showNotification(title, options);
  if (over.aborted) await closeNotification(chat, ringing);
}

async function closeNotification(chat: Chat, ringing: IncomingCall): Promise<void> {
  for (const shown of await onScreen(await existingWorker())) {
    if (shown.tag === tagOf(chat, ringing) && shown.data?.call === Number(ringing.call)) shown.close();
  }
}
