import type { Plugin } from "vite";
import { page } from "../shared/page.ts";

/** The console uses no client, but Vite emits the SDK's WebAssembly module before it drops the code that loads it. */
const withoutWasm: Plugin = {
  name: "without-wasm",
  generateBundle: (_, bundle) => void delete bundle["console.wasm"],
};

export default { ...page("console"), plugins: [withoutWasm] };
