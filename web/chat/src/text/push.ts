// The payload of a push notification, and its words in the user's language. The service worker bundles this file, so it
// imports only its own part of the catalogues.

import { pushed as en } from "../texts/en/pushed.js";
import { pushed as zh } from "../texts/zh/pushed.js";

/** The members of `PushPayload` that the chat uses. */
export interface Payload {
  user?: string;
  conversation?: string;
  seq?: number;
  timeMs?: number;
  senderName?: string;
  conversationTitle?: string;
  kind?: string;
  text?: string;
  badge?: number;
}

/** Anything else than a JSON object gives an empty payload, since every push must show a notification. */
export function parsePayload(json = ""): Payload {
  try {
    return { ...JSON.parse(json) };
  } catch {
    return {};
  }
}

export function wordsOf(payload: Payload, language: string): { title: string; body: string } {
  const texts = language === "zh" ? zh : en;
  const { kind = "hidden", text = "", senderName: sender = "", conversation = "" } = payload;
  // As in the chat's list, a group without a title is named by its id.
  const group = payload.conversationTitle || (conversation.startsWith("direct/") ? "" : conversation);
  if (kind === "test") return { title: "Stentor", body: texts.test };
  const what = Object.hasOwn(texts.kinds, kind) ? texts.kinds[kind] : "";
  const words = [what, text].filter(Boolean).join(" · ") || texts.newMessage;
  return { title: group || sender || "Stentor", body: group && sender ? texts.from(sender, words) : words };
}
