// English texts: sign-in and settings.

export const account = {};
