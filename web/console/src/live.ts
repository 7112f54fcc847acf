// The cluster's picture, renewed every second, for all views.

import { createContext } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";
import { admin } from "./api.js";
import { nextPicture, type Picture } from "./picture.js";
import { type Polled, usePoll } from "./poll.js";
import { judgeToken } from "./session.js";
import type { Identity } from "./token.js";

const EVERY_MS = 1_000;
/** A broker waits up to 2 s for another one. */
const PATIENCE_MS = 3_500;
const STALE_MS = 4_000;

export interface Live extends Picture {
  me: Identity;
  stale: boolean;
}

export const LiveContext = createContext<Live | undefined>(undefined);

export function useLive(): Live {
  const live = useContext(LiveContext);
  if (!live) throw new Error("a view is shown before the cluster has answered");
  return live;
}

export function usePicture(): Polled<Picture> & { stale: boolean } {
  const polled = usePoll<Picture>(
    async (options, before) =>
      nextPicture(before, await admin.status({}, { ...options, timeoutMs: PATIENCE_MS }), Date.now()),
    [],
    EVERY_MS,
  );
  const { atMs, failure } = polled;
  const [overdue, setOverdue] = useState<number | undefined>(0);
  useEffect(() => {
    const timer = setTimeout(() => setOverdue(atMs), STALE_MS);
    return () => clearTimeout(timer);
  }, [atMs]);
  useEffect(() => failure && judgeToken(failure), [failure]);
  return { ...polled, stale: failure !== undefined || overdue === atMs };
}
