// English texts: the dialog of a mini-app.

export const miniApps = {
  from: (bot: string, host: string): string => (host ? `${bot} · ${host}` : bot),
  back: "Back",
  ok: "OK",
  cancel: "Cancel",
  closeQuestion: "Your changes in this app may not be saved.",
  closeAnyway: "Close anyway",
  denied: "This bot may not open apps from this address.",
  sending: "Sending…",
  sent: (bot: string): string => `The app has sent its result to ${bot}.`,
};
