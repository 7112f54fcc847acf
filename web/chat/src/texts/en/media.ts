// English texts: files, players, recording, stickers and locations.

export const media = {};
