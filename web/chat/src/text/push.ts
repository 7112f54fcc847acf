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
  call?: number;
  video?: boolean;
  ringUntilMs?: number;
  stopReason?: string;
  update?: boolean;
}

/** Anything else than a JSON object gives an empty payload, since every push must show a notification. */
export function parsePayload(json = ""): Payload {
  try {
    return { ...JSON.parse(json) };
  } catch {
    return {};
  }
}

export function textsOf(language: string): typeof en {
  return language === "zh" ? zh : en;
}

function kindWords({ kind = "hidden", video = false, stopReason }: Payload, { kinds, calls }: typeof en): string {
  if (kind === "call") return calls.incoming(video);
  if (kind === "call_missed") return calls.missed(video);
  if (kind !== "call_stopped") return Object.hasOwn(kinds, kind) ? (kinds[kind] ?? "") : "";
  if (stopReason === "answered") return calls.answered;
  return stopReason === "declined" ? calls.declined : calls.ended;
}

export function wordsOf(payload: Payload, language: string): { title: string; body: string } {
  const texts = textsOf(language);
  const { kind, text = "", senderName: sender = "", conversation = "" } = payload;
  // As in the chat's list, a group without a title is named by its id.
  const group = payload.conversationTitle || (conversation.startsWith("direct/") ? "" : conversation);
  if (kind === "test") return { title: "Stentor", body: texts.test };
  const words = [kindWords(payload, texts), text].filter(Boolean).join(" · ") || texts.newMessage;
  return {
    title: group || sender || "Stentor",
    body: group && sender && kind !== "reminder" ? texts.from(sender, words) : words,
  };
}
