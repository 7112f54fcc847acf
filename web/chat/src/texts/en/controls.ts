// English texts: the menus and settings of messages and conversations.

export const controls = {};
