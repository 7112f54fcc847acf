// A message box that appears does not take the focus from an input, because the user may be typing a search there.

export function focusedInput(): HTMLInputElement | undefined {
  return document.activeElement instanceof HTMLInputElement ? document.activeElement : undefined;
}

/** Lets the message box take the focus. For a user who opens a conversation without a click in the page. */
export function leaveInput(): void {
  focusedInput()?.blur();
}
