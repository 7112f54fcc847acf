import { defineConfig } from "vitest/config";

export default defineConfig({
  resolve: { tsconfigPaths: true },
  test: { include: ["{clients/web,web}/**/*.test.ts"], testTimeout: 60_000 },
});
