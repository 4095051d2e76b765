import { defineConfig } from 'vitest/config';
import { WAIT_MS } from '../support/timeouts.js';

/** These tests need Helm and Kubernetes' control plane, so `npm test` leaves them out. Run `.ci/run helm`. */
export default defineConfig({
  test: {
    include: ['test/helm/*.test.ts'],
    maxWorkers: 1,
    testTimeout: 600_000,
    expect: { poll: { timeout: WAIT_MS, interval: 250 } },
  },
});
