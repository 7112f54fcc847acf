// Whether the user is looking at this page.

import { type ReadonlySignal, signal } from "@preact/signals";

const attends = (): boolean => !document.hidden && document.hasFocus();
const attended = signal(attends());

/** The page is visible, and its window has the focus. */
export const isAttended: ReadonlySignal<boolean> = attended;

const update = (): void => {
  attended.value = attends();
};
for (const name of ["focus", "blur", "pageshow"]) addEventListener(name, update);
document.addEventListener("visibilitychange", update);
