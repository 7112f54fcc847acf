// The button that signs out. It asks first if the browser has the only copy of something.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import type { Chat } from "../model/chat.js";
import { type Loss, lossesOfSignOut } from "../model/losses.js";
import { signOut } from "../model/session.js";
import { t } from "../texts/index.js";
import { Confirmation } from "./controls/common.js";

/** Without `chat`, it removes the data of a session that has ended. */
export function SignOut({ chat, label }: { chat?: Chat; label: string }): VNode {
  const [losses, isBusy] = [useSignal<Loss[]>([]), useSignal(false)];
  const leave = async (): Promise<void> => {
    if (isBusy.value) return;
    isBusy.value = true;
    losses.value = await lossesOfSignOut(chat);
    isBusy.value = false;
    if (!losses.value.length) await signOut();
  };
  return (
    <>
      <button type="button" class="danger" aria-disabled={isBusy.value} onClick={leave}>
        {label}
      </button>
      {losses.value.length > 0 && (
        <Confirmation title={label} onConfirm={signOut} onClose={() => (losses.value = [])}>
          {losses.value.map((loss) => (
            <p key={loss}>{t.account.losses[loss]}</p>
          ))}
        </Confirmation>
      )}
    </>
  );
}
