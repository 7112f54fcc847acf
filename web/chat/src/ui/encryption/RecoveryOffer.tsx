// Offers a recovery key above the list of conversations, from the first encrypted message until the user creates or declines it.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import type { Chat } from "../../model/chat.js";
import { lastingNote } from "../../model/lasting.js";
import { t } from "../../texts/index.js";

export function RecoveryOffer({ chat }: { chat: Chat }): VNode | null {
  const { encryption } = chat;
  const [status, note] = [encryption.status.value, lastingNote("recovery declined")];
  const isDeclined = useSignal(!!note.read());
  note.watch((text) => (isDeclined.value = !!text));
  const isOffered =
    !isDeclined.value &&
    !!status?.approved &&
    !status.hasRecoveryKey &&
    chat.rooms.value.some((room) => room.isEncrypted && room.last.value);
  useEffect(() => void (isOffered && encryption.persist()), [isOffered, encryption]);
  if (!isOffered) return null;
  const decline = (): void => {
    note.write("yes");
    isDeclined.value = true;
  };
  return (
    <section class="recovery-offer" aria-label={t.encryption.offerTitle}>
      <p>{t.encryption.offer}</p>
      <div class="chips">
        <button
          type="button"
          class="primary"
          aria-haspopup="dialog"
          onClick={() => (encryption.dialog.value = "recovery")}
        >
          {t.encryption.acceptOffer}
        </button>
        <button type="button" onClick={decline}>
          {t.encryption.declineOffer}
        </button>
      </div>
    </section>
  );
}
