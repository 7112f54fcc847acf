// English texts: spaces, posts, invitations and moderation.

export const spaces = {};
