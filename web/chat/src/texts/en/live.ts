// English texts: live rooms.

export const live = {
  watch: "Watch",
  setting: "Live room: viewers comment without joining",
  viewers: (count: number): string => `${count.toLocaleString()} watching`,
  comments: "Comments",
  comment: "Comment",
  send: "Send",
  none: "Nobody has commented yet.",
  latest: "Newest comments",
  applause: ["Applaud", "Love", "Laugh", "Wow"],
  actions: (name: string): string => `Actions for the comment of ${name}`,
  delete: "Delete",
  report: "Report",
  mute: "Mute for an hour",
  mutes: "Muted users",
  noMutes: "Nobody is muted.",
  liftMuteOf: (name: string): string => `Lift the mute of ${name}`,
  ban: "Ban",
};
