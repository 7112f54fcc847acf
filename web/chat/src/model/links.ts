// Links to messages: `#open=CONVERSATION&seq=SEQ` behind the page's address.

import { type Signal, signal } from "@preact/signals";
import { isThreadOnly } from "@stentor/client";
import { t } from "../texts/index.js";
import type { Chat } from "./chat.js";

const NO_ACCESS = ["NOT_A_PARTICIPANT", "UNKNOWN_CONVERSATION", "BANNED", "BAD_ID"];

export interface Target {
  conversation: string;
  seq: bigint;
  /** The first message of the thread, if the message shows only there. */
  thread?: bigint;
}

/** The message that the open conversation is asked to show. */
export const target: Signal<Target | undefined> = signal(undefined);
/** A link into a public conversation that the user has not joined. */
export const publicTarget: Signal<Target | undefined> = signal(undefined);

export function linkTo(conversation: string, seq: bigint): string {
  return new URL(`#${new URLSearchParams({ open: conversation, seq: String(seq) })}`, location.href).href;
}

/** The message that the part of an address behind `#` names. */
export function targetOf(fragment: URLSearchParams): Target | undefined {
  const [conversation, seq] = [fragment.get("open"), fragment.get("seq") ?? ""];
  return conversation && /^[1-9]\d{0,15}$/.test(seq) ? { conversation, seq: BigInt(seq) } : undefined;
}

let latest: Target | undefined;

/** Opens the conversation at a message, or tells why it cannot. */
export async function showMessage(chat: Chat, wanted: Target): Promise<void> {
  const { conversation, seq } = wanted;
  latest = wanted;
  try {
    const { events, outsider } = await chat.client.history({ conversation, seqs: [seq], linearizable: true });
    // The view starts from the user's read position.
    if (!outsider) await chat.stores.inbox.load(conversation);
    if (latest !== wanted) return;
    if (outsider) {
      publicTarget.value = wanted;
      return;
    }
    const [event] = events;
    chat.problem.value = !event ? t.controls.link.unavailable : event.deleted ? t.controls.link.deleted : "";
    if (event) target.value = { conversation, seq, thread: isThreadOnly(event) ? event.aboutSeq : undefined };
    chat.open(conversation);
  } catch (error) {
    if (NO_ACCESS.includes(Object(error).reason)) chat.problem.value = t.controls.link.noAccess;
    else chat.report(error);
  }
}

/** Follows a click on a link to a message of this chat without loading the page again. */
export function followClick(chat: Chat, click: MouseEvent): void {
  const link = (click.target as Element).closest?.("a");
  if (!link || click.ctrlKey || click.metaKey || click.shiftKey) return;
  const wanted = targetOf(new URLSearchParams(link.hash.slice(1)));
  if (!wanted || link.origin !== location.origin || link.pathname !== location.pathname) return;
  click.preventDefault();
  void showMessage(chat, wanted);
}
