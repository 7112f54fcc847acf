// How a page is built: into files with fixed names, which the gateway embeds.

import { resolve } from "node:path";
import type { Plugin, UserConfig } from "vite";

/** Where built files go. `STENTOR_PAGES` names another folder than the committed one. */
export const PAGES: string = process.env.STENTOR_PAGES ?? resolve(import.meta.dirname, "../dist");

/** Of the libraries in the built files. */
export const CREDIT = {
  sdk: "/*! Stentor (Apache-2.0), with Protobuf-ES (Apache-2.0 and BSD-3-Clause; Buf Technologies, Google). */",
  livekit:
    "/*! With LiveKit's client (Apache-2.0; LiveKit), Protobuf-ES (Apache-2.0 and BSD-3-Clause; Buf Technologies, Google), webrtc-adapter (BSD-3-Clause; the WebRTC project authors), and events, jose, loglevel, machina, sdp and sdp-transform (MIT; their authors). */",
  page: "/*! With Preact and Preact Signals (MIT; Jason Miller, the Preact team), oauth4webapi (MIT; Filip Skokan), ThumbHash (MIT; Evan Wallace), qr (MIT; Paul Miller), Emojibase (MIT; Miles Johnson; data of Unicode), in the console Connect (Apache-2.0). */",
};

/** The binary embeds the WebAssembly module from clients/web/wasm, so the built files need no copy. */
const withoutWasm: Plugin = {
  name: "without-wasm",
  generateBundle(_, bundle) {
    for (const file of Object.keys(bundle)) if (file.endsWith(".wasm")) delete bundle[file];
  },
};

export function page(name: string, ...plugins: Plugin[]): UserConfig {
  return {
    base: "./",
    plugins: [withoutWasm, ...plugins],
    resolve: { tsconfigPaths: true },
    build: {
      outDir: resolve(PAGES, name),
      emptyOutDir: true,
      modulePreload: false,
      rolldownOptions: {
        output: {
          entryFileNames: `${name}.js`,
          chunkFileNames: "[name].js",
          assetFileNames: `${name}[extname]`,
          postBanner: (chunk) => `${CREDIT.sdk}\n${chunk.name === "livekit" ? CREDIT.livekit : CREDIT.page}`,
        },
      },
    },
  };
}
