// English texts: the page's frame, the list of conversations and the list of messages.

export const list = {};
