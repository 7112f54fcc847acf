// English texts: the notifications that the service worker shows.

export const pushed = {
  newMessage: "New message",
  test: "Notifications work in this browser.",
  from: (sender: string, words: string): string => `${sender}: ${words}`,
  calls: {
    incoming: (video: boolean): string => `Incoming ${video ? "video" : "voice"} call`,
    missed: (video: boolean): string => `Missed ${video ? "video" : "voice"} call`,
    answered: "Answered on another device",
    declined: "Declined on another device",
    ended: "Call ended",
    buttons: { answer: "Answer", decline: "Decline" },
  },
  /** By the `kind` of a payload. */
  kinds: {
    deleted: "Message deleted",
    picture: "Photo",
    video: "Video",
    audio: "Audio",
    voice: "Voice message",
    sticker: "Sticker",
    file: "File",
    poll: "Poll",
    location: "Location",
    contact: "Contact",
    tasks: "Task list",
    event: "Event",
    invoice: "Invoice",
    reminder: "Reminder",
  } as Record<string, string>,
};
