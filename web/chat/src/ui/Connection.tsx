// The bar that says why there is no connection.

import type { Status } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Chat } from "../model/chat.js";
import { sentence } from "../text/words.js";
import { t } from "../texts/index.js";

/** A connection ends with its token, and continues with a renewed one. That is no news unless it takes longer. */
const RENEWAL_MS = 5_000;

function explain(reason: string, message: string): string {
  return (Object.hasOwn(t.list.failures, reason) && t.list.failures[reason]) || sentence({ reason, message });
}

export function Connection({ chat }: { chat: Chat }): VNode {
  const status = chat.status.value;
  return (
    <div class="connection" role="status" aria-label={t.list.connection}>
      {status.state === "closed" ? (
        <p>
          {explain(status.refusal.reason, status.refusal.message)}
          <button type="button" onClick={() => location.reload()}>
            {status.refusal.reason === "SESSION_SUPERSEDED" ? t.list.connectHere : t.list.tryAgain}
          </button>
        </p>
      ) : (
        status.state !== "online" && <Retrying chat={chat} status={status} />
      )}
    </div>
  );
}

function Retrying({
  chat,
  status,
}: {
  chat: Chat;
  status: Exclude<Status, { state: "online" | "closed" }>;
}): VNode | null {
  const [{ reason, cause = "" }, wasOnline] = [status, chat.hasConnected.value];
  const before = chat.isListed.value ? t.list.offline : t.list.cannotConnect;
  const [isLate, setLate] = useState(false);
  useEffect(() => {
    const timer = setTimeout(setLate, RENEWAL_MS, true);
    return () => clearTimeout(timer);
  }, []);
  if ((!reason && !wasOnline && !chat.isListed.value) || (reason === "TOKEN_EXPIRED" && !isLate)) return null;
  return (
    <p>
      {wasOnline ? t.list.reconnecting : before}
      <button type="button" onClick={() => chat.client.reconnect()}>
        {t.list.tryNow}
      </button>
      {reason && <small title={cause}>{explain(reason, cause)}</small>}
    </p>
  );
}
