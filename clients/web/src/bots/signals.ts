// What bots say in signals: private answers, and the text of an answer so far. Check that the signal's `user` is a bot.

import type { Signal } from "../gen/stentor/v1/client_pb.js";
import type { Event } from "../gen/stentor/v1/event_pb.js";
import { isWebAddress, members, textOf } from "./json.js";

export interface BotAnswer {
  /** The number that `Bots/PressButton` or `Bots/Invoke` has returned. The answer can arrive before that response. */
  update: bigint;
  /** Empty: the press is only acknowledged. */
  text: string;
  alert: boolean;
  /** Empty, or an `http` or `https` address. */
  url: string;
}

export interface StreamedText {
  stream: string;
  /** All of it so far. */
  text: string;
}

/** A part of `Bots/AppendText`. It replaces what follows `offset`, which counts bytes of UTF-8. */
export interface TextPart {
  stream: string;
  offset: number;
  text: string;
}

type Sent = Pick<Signal, "contentType" | "body">;

export function answerOf({ contentType, body }: Sent): BotAnswer | undefined {
  if (contentType !== "application/vnd.stentor.bot-answer+json") return undefined;
  const { update, text, alert, url } = members(body);
  const digits = typeof update === "number" ? String(update) : textOf(update);
  if (!/^\d{1,20}$/.test(digits)) return undefined;
  return { update: BigInt(digits), text: textOf(text), alert: alert === true, url: isWebAddress(url) ? url : "" };
}

export function streamedOf({ contentType, body }: Sent): StreamedText | undefined {
  if (contentType !== "application/vnd.stentor.stream+json") return undefined;
  const { stream, text } = members(body);
  return textOf(stream) ? { stream: textOf(stream), text: textOf(text) } : undefined;
}

export function partOf({ contentType, body }: Sent): TextPart | undefined {
  if (contentType !== "text/vnd.stentor.part") return undefined;
  const [, offset, stream, text = ""] = /^(\d{1,9}) ([^\n]+)\n([\s\S]*)$/.exec(new TextDecoder().decode(body)) ?? [];
  return stream ? { stream, offset: Number(offset), text } : undefined;
}

/** The stream that a message ends. */
export function endedStream({ fields }: Pick<Event, "fields">): string | undefined {
  return fields["stentor.stream"];
}
