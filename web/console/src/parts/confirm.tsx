// The dialog in front of every change. A change is sent once, and never again by itself.

import { signal } from "@preact/signals";
import type { VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { type Failure, failureOf } from "../failure.js";
import { type Parent, Problem, submitted } from "./basic.js";

/** The open dialog. It outlives its button, whose row may go at any time. */
export const dialog = signal<VNode | undefined>();
/** What came of the last change. */
export const outcome = signal("");

/** A button that opens a dialog. `of` completes its name for those who do not see the row. */
export function Action({ text, of, children }: { text: string; of?: string; children: VNode }): VNode {
  function open(): void {
    outcome.value = "";
    dialog.value = children;
  }
  return (
    <button
      type="button"
      class={of && "small"}
      aria-haspopup="dialog"
      aria-label={of && `${text} ${of}`}
      onClick={open}
    >
      {text}
    </button>
  );
}

interface ConfirmProps extends Parent {
  title: string;
  verb: string;
  ready?: boolean;
  /** Makes the change, and says what was done. */
  act: (field: (name: string) => string) => Promise<string>;
}

export function Confirm({ title, verb, ready = true, act, children }: ConfirmProps): VNode {
  const element = useRef<HTMLDialogElement>(null);
  const [busy, setBusy] = useState(false);
  const [failure, setFailure] = useState<Failure>();
  useLayoutEffect(() => element.current?.showModal(), []);
  function close(): void {
    if (!element.current) return;
    element.current.close();
    dialog.value = undefined;
  }
  async function confirm(field: (name: string) => string): Promise<void> {
    if (busy || !ready) return;
    setBusy(true);
    setFailure(undefined);
    try {
      outcome.value = await act(field);
      close();
    } catch (error) {
      const failure = failureOf(error);
      setFailure(failure);
      if (!element.current) outcome.value = `${title}: ${failure.reason ?? ""} ${failure.message}`;
    }
    setBusy(false);
  }
  return (
    <dialog ref={element} aria-labelledby="dialog-title" onClose={close}>
      <form class="stack" onSubmit={submitted(confirm)}>
        <h2 id="dialog-title">{title}</h2>
        {children}
        {failure && (
          <Problem failure={failure}>
            {failure.uncertain && <p>The change may have been made. Check before you repeat it.</p>}
          </Problem>
        )}
        <div class="row end buttons">
          <button type="button" onClick={close}>
            {busy ? "Close" : "Cancel"}
          </button>
          <button type="submit" class="primary" aria-disabled={busy || !ready}>
            {busy ? "Working…" : verb}
          </button>
        </div>
      </form>
    </dialog>
  );
}
