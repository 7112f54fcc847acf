// The package for React Native (docs/sdks/typescript.md, "React Native").

// It must run first: other modules create a `TextDecoder` when they load.
import "./globals.js";

export * from "../index.js";
