// The Node backend SDK as one CommonJS file, for loaders that cannot `require` an ES module, such as Jest's.

export default {
  logLevel: "warn",
  build: {
    ssr: "clients/web/src/backend/index.ts",
    outDir: "clients/web/dist/backend",
    emptyOutDir: false,
    rolldownOptions: { output: { format: "cjs", entryFileNames: "index.cjs" } },
  },
};
