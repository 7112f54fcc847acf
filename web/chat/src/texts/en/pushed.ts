// English texts: the notifications that the service worker shows.

export const pushed = {
  newMessage: "New message",
  test: "Notifications work in this browser.",
  from: (sender: string, words: string): string => `${sender}: ${words}`,
  /** By the `kind` of a payload. */
  kinds: {
    picture: "Photo",
    video: "Video",
    audio: "Audio",
    voice: "Voice message",
    sticker: "Sticker",
    file: "File",
    poll: "Poll",
    location: "Location",
    contact: "Contact",
  } as Record<string, string>,
};
