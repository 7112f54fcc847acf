// English texts: reporting a message.

export const reports = {
  report: "Report",
  title: "Report this message",
  question: "What is wrong with it?",
  categories: {
    SPAM: "Spam or fraud",
    HARASSMENT: "Harassment or bullying",
    HATE: "Hate speech",
    VIOLENCE: "Violence or threats",
    SEXUAL: "Sexual content",
    ILLEGAL: "Illegal content",
    OTHER: "Something else",
  },
  comment: "Comment (optional)",
  block: (name: string): string => `Also block ${name}`,
  privacy: "The moderators will see this message and those around it. Its author is not told who reported it.",
  send: "Send report",
  sent: "Thank you. The moderators will review your report.",
};
