import { defineConfig } from 'vitest/config';

/** Some tests compile the addon. */
const LIMIT_MS = 2_000_000;

/**
 * These tests build and download much, so `npm test` leaves them out. Each file is a section of `.ci/run full`.
 * The main configuration is not imported, because it removes NODE_EXTRA_CA_CERTS, which downloads may need.
 */
export default defineConfig({
  test: { include: ['test/shipped/*.test.ts'], testTimeout: LIMIT_MS, hookTimeout: LIMIT_MS },
});
