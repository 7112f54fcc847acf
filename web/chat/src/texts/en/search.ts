// English texts: message search.

export const search = {
  title: "Search",
  messages: "Search messages",
  inConversation: "Search this conversation",
  offer: (words: string): string => `Search messages for “${words}”`,
  back: "Back to the conversations",
  results: "Search results",
  hint: "Type words to find, or choose a filter. Quotation marks find an exact phrase.",
  reachesServer:
    "These words also go to the server, unless all your conversations are encrypted. A search within an encrypted conversation stays on this device.",
  nothing: "No messages found.",
  found: (count: number): string => (count === 1 ? "1 message found." : `${count} messages found.`),
  slow: "Search is not responding. Still trying…",
  building: "The search index is being built. Older messages may be missing.",
  sender: "Sender",
  sentBy: "Sent by",
  mine: "My own messages",
  from: (name: string): string => `From ${name}`,
  date: "Date",
  firstDay: "First day",
  lastDay: "Last day",
  days: (from: string, to: string): string =>
    !to ? `Since ${from}` : !from ? `Until ${to}` : from === to ? from : `${from} – ${to}`,
  apply: "Apply",
  hasFile: "Has a file",
  newestFirst: "Newest",
  refusals: {
    NO_SEARCH_INDEX: "This server has no message search.",
    NOT_BUILT: "This server has no message search.",
    SEARCH_OFF: "Message search is switched off.",
    SEARCH_UNAVAILABLE: "Search is unavailable right now. Messages are not affected.",
  } as Record<string, string>,
};
