// An incoming call, and the card that says why the last call has ended.

import type { IncomingCall } from "@stentor/client/calls";
import type { VNode } from "preact";
import { useEffect, useId, useLayoutEffect, useRef } from "preact/hooks";
import type { Calls, Outcome } from "../../model/calls.js";
import { callerOf } from "../../model/ringing.js";
import { t } from "../../texts/index.js";
import { Avatar, hue, IconButton } from "../parts.js";
import { BESIDE_CALL, Control, useFocusReturn } from "./parts.js";

const OUTCOME_MS = { plain: 4_000, withRetry: 15_000 };

/**
 * A card that leaves the focus where it is, so that typing goes on and no key answers by accident. On a phone it fills the
 * screen, unless the user is writing or in a call. It is modal only there, and above something that would cover it.
 */
export function Incoming({ calls, ringing }: { calls: Calls; ringing: IncomingCall }): VNode {
  const [{ chat }, { conversation, from, video }] = [calls, ringing];
  const [ref, id] = [useRef<HTMLDialogElement>(null), useId()];
  const { title, isDirect } = callerOf(chat, ringing);
  const answer = calls.current.value ? t.calls.endAndAnswer : t.calls.answer;
  useLayoutEffect(() => {
    const dialog = ref.current as HTMLDialogElement;
    const isWriting = !!(document.activeElement as HTMLInputElement | null)?.value;
    const fills = !matchMedia(BESIDE_CALL).matches && !isWriting && !calls.current.peek();
    dialog.toggleAttribute("data-fills", fills);
    if (fills || document.querySelector(":modal")) {
      dialog.showModal();
      dialog.focus();
    } else {
      dialog.open = true;
    }
    return () => dialog.close();
  }, [calls]);
  useFocusReturn(ref);
  const kind = isDirect ? t.calls.incoming(video) : t.calls.incomingFrom(chat.people.label(from), video);
  return (
    <dialog
      ref={ref}
      class={`incoming ${hue(isDirect ? from : conversation)}`}
      role="alertdialog"
      aria-labelledby={id}
      tabIndex={-1}
      // Escape ends only the modal state: the call still rings.
      onClose={({ currentTarget }) => {
        currentTarget.removeAttribute("data-fills");
        currentTarget.open = currentTarget.isConnected;
      }}
    >
      <div class="callee ringing">
        <Avatar id={isDirect ? from : conversation} name={title} />
        <div id={id} role="alert">
          <strong>
            <bdi>{title}</bdi>
          </strong>{" "}
          <span>{kind}</span>
        </div>
      </div>
      <div class="answers">
        <Control icon="hangUp" label={t.calls.decline} look="red" letter="D" onClick={() => calls.decline(ringing)}>
          <span>{t.calls.decline}</span>
        </Control>
        {video && (
          <Control icon="phone" label={t.calls.voiceOnly} letter="S" onClick={() => calls.join(ringing, false)}>
            <span>{t.calls.voiceOnly}</span>
          </Control>
        )}
        <Control
          icon={video ? "camera" : "phone"}
          label={answer}
          look="green"
          letter="A"
          onClick={() => calls.join(ringing, video)}
        >
          <span>{answer}</span>
        </Control>
      </div>
    </dialog>
  );
}

export function OutcomeCard({ calls, outcome }: { calls: Calls; outcome: Outcome }): VNode {
  const { conversation, words, video, canRetry } = outcome;
  const room = calls.chat.room(conversation);
  useEffect(() => {
    const ms = outcome.canRetry ? OUTCOME_MS.withRetry : OUTCOME_MS.plain;
    const timer = setTimeout(() => (calls.outcome.value = undefined), ms);
    return () => clearTimeout(timer);
  }, [calls, outcome]);
  return (
    <div class="toast outcome">
      <Avatar id={room.partner ?? room.id} name={room.title} />
      <span class="lines" role="alert">
        <strong>
          <bdi>{room.title}</bdi>
        </strong>{" "}
        <span class="quiet">{words}</span>
      </span>
      {canRetry && (
        <button type="button" onClick={() => calls.start(conversation, video)}>
          {t.calls.callAgain}
        </button>
      )}
      <IconButton icon="close" label={t.list.dismiss} onClick={() => (calls.outcome.value = undefined)} />
    </div>
  );
}
