// English texts: the settings of notifications, for the user and for a conversation.

export const notify = {
  more: "More about notifications",
  title: "Notifications",
  push: "Also when the chat is closed",
  needsInstall:
    "This browser cannot notify you while the chat is closed. On an iPhone or iPad, add the chat to the Home Screen first.",
  noPushService:
    "This browser cannot reach its push service. Private windows have none, and some browsers turn it off.",
  sound: "Play a sound",
  install: "Install as an app",
  level: "Notify me of",
  levels: { all: "All messages", mentions: "Direct messages, mentions and replies", none: "Nothing" },
  deviceLevel: "In this browser",
  likeAllDevices: "The same as on my other devices",
  preview: "Show the text of messages",
  quietHours: "Quiet hours every day",
  from: "From",
  until: "Until",
  pause: "Pause notifications",
  notPaused: "Not paused",
  pausedUntil: (time: string): string => `Paused until ${time}`,
  durations: { hour: "For 1 hour", hours: "For 8 hours", day: "For 1 day", week: "For 1 week" },
  test: "Send a test notification",
  testing: "Sending…",
  /** By the result of an attempt. */
  results: {
    SENT: "The test was sent. If nothing appears, check the system's notification settings and “Do not disturb”.",
    DEAD_TOKEN: "This browser's subscription had ended and is being renewed. Send the test again.",
    RETRYING: "The push service is busy or cannot be reached. Try again later.",
  } as Record<string, string>,
  refused: (cause: string): string => `The test could not be delivered: ${cause}`,
  testShown: "The test was shown. While the chat is closed, you get no notifications here.",
  obstacles: {
    off: "Messages do not notify you, because notifications are turned off.",
    paused: "Messages do not notify you now, because notifications are paused.",
    quiet: "Messages do not notify you now, because of your quiet hours.",
  },
  conversationLevels: { inherited: "As in my settings", mentions: "Mentions and replies" },
  mute: "Mute this conversation",
  notMuted: "Not muted",
  mutedUntil: (time: string): string => `Muted until ${time}`,
  forGood: "Until I turn it off",
  thisBrowser: "This browser",
  /** By the reason of a decision about the next message. */
  decisions: {
    NOTIFY: "New messages are pushed to this device.",
    NOT_CONFIGURED: "No push: the server is not set up for this device's push service.",
    DECLINED: "No push: you have declined this message request.",
    BLOCKED: "No push: you have blocked this person.",
    MUTED: "No push: the conversation is muted.",
    PAUSED: "No push: notifications are paused.",
    LEVEL_NONE: "No push: notifications are turned off.",
    NOT_MENTIONED: "Only mentions and replies are pushed.",
    QUIET_HOURS: "No push: it is within your quiet hours.",
  } as Record<string, string>,
};
