// The SDK as one module, which gateways serve at /stentor.js.

import { defineConfig } from "vite";
import { CREDIT, PAGES } from "../../web/shared/page.ts";

export default defineConfig({
  build: {
    outDir: PAGES,
    emptyOutDir: false,
    lib: { entry: "src/index.ts", formats: ["es"], fileName: "stentor" },
    rolldownOptions: { output: { minify: true, comments: false, postBanner: CREDIT.sdk } },
  },
});
