// The ringtone of an incoming call, and the softer call-waiting tone during another call.

import { computed, effect, untracked } from "@preact/signals";
import { PushLevel } from "@stentor/client";
import type { IncomingCall } from "@stentor/client/calls";
import { accountKey, sound } from "./account.js";
import type { Chat } from "./chat.js";
import { notifies } from "./preferences.js";
import { playInOneTab } from "./tones.js";

export function ringFor(chat: Chat): void {
  const conversation = computed(() => chat.calls.incoming.value[0]?.conversation);
  const isInCall = computed(() => !!chat.calls.current.value);
  effect(() => {
    const [ringing, isWaiting, over] = [conversation.value, isInCall.value, new AbortController()];
    if (ringing && sound.value === "on") untracked(() => ring(chat, ringing, isWaiting, over.signal).catch(() => {}));
    return () => over.abort();
  });
  // The tab that is in a call holds the ringtone's lock, so that no other tab rings into the call.
  effect(() => {
    if (!isInCall.value) return;
    const over = new AbortController();
    const ended = new Promise((resolve) => over.signal.addEventListener("abort", resolve));
    navigator.locks?.request(accountKey("ring"), { signal: over.signal }, () => ended).catch(() => {});
    return () => over.abort();
  });
}

/** The name of the caller, or of the group. */
export function callerOf(chat: Chat, { conversation, from }: IncomingCall): { title: string; isDirect: boolean } {
  const room = chat.room(conversation);
  return { title: room.partner || room.info.value ? room.title : chat.people.label(from), isDirect: !!room.partner };
}

/** Where a mention would not notify, and in a muted conversation, a call rings only on the screen. */
export async function mayRing(chat: Chat, conversation: string): Promise<boolean> {
  const [item, settings] = await Promise.all([chat.stores.inbox.load(conversation), chat.pushes.load()]);
  const occasion = {
    level: item?.conversation.view?.pushLevel ?? PushLevel.UNSPECIFIED,
    isMuted: !!item?.conversation.view?.muted,
    isDirect: !!chat.room(conversation).partner,
    isMention: !item?.conversation.view?.muted,
  };
  return notifies(settings, chat.pushes.device, occasion, new Date());
}

async function ring(chat: Chat, conversation: string, isWaiting: boolean, over: AbortSignal): Promise<void> {
  if (!(await mayRing(chat, conversation))) return;
  const tone = isWaiting ? "waiting" : "ring";
  playInOneTab(tone, accountKey(tone), over);
}
