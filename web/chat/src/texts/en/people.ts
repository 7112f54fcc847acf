// English texts: the directory, contacts and profiles.

export const people = {};
