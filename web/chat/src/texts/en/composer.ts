// English texts: the composer and the emoji picker.

export const composer = {};
