// English texts: words that several parts use, and the summaries of events.

export const core = {
  cancel: "Cancel",
  close: "Close",
  save: "Save",
  loading: "Loading…",
  you: "You",
  replies: (count: number): string => (count === 1 ? "1 reply" : `${count} replies`),
};
