// Asks again and again while a view is shown, one question at a time.

import type { CallOptions } from "@connectrpc/connect";
import { useEffect, useState } from "preact/hooks";
import { type Failure, failureOf } from "./failure.js";

/** After a failure, the next question comes this soon at the latest. */
const RETRY_MS = 2_000;

export interface Polled<T> {
  /** The last answer. It stays when a later question fails. */
  value?: T;
  /** When it came. */
  atMs?: number;
  failure?: Failure;
}

export type Ask<T> = (options: CallOptions, before: T | undefined) => Promise<T>;

/** Returns what stops it. Nothing is told after that. */
export function poll<T>(ask: Ask<T>, everyMs: number, tell: (polled: Polled<T>) => void): () => void {
  let stop = new AbortController();
  let timer: ReturnType<typeof setTimeout> | undefined;
  let last: Polled<T> = {};
  async function look(): Promise<void> {
    stop = new AbortController();
    try {
      last = { value: await ask({ signal: stop.signal }, last.value), atMs: Date.now() };
    } catch (error) {
      last = { ...last, failure: failureOf(error) };
    }
    if (stop.signal.aborted) return;
    timer = setTimeout(look, last.failure ? Math.min(everyMs, RETRY_MS) : everyMs);
    tell(last);
  }
  void look();
  return () => {
    stop.abort();
    clearTimeout(timer);
  };
}

/** `about` has all that the question depends on: the answer to another question is never returned. */
export function usePoll<T>(ask: Ask<T>, about: (string | number | bigint)[] = [], everyMs = 2_000): Polled<T> {
  const key = JSON.stringify(about.map(String));
  const [state, setState] = useState<{ key: string; polled: Polled<T> }>();
  useEffect(() => poll(ask, everyMs, (polled) => setState({ key, polled })), [key]);
  return state?.key === key ? state.polled : {};
}
