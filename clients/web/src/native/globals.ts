// Names the polyfills that the app lacks.

const missing = [
  !globalThis.TextDecoder && "TextDecoder",
  !globalThis.crypto?.getRandomValues && "crypto.getRandomValues",
].filter(Boolean);

if (missing.length) throw new Error(`import a polyfill for ${missing.join(" and ")} before @stentor/client`);

export {};
