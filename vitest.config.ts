import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { defaultExclude, defineConfig } from 'vitest/config';
import { TEST_MS, WAIT_MS } from './test/support/timeouts.js';

// Node parses these certificates at every start, which adds a fifth to a server's. No test needs them.
delete process.env.NODE_EXTRA_CA_CERTS;

export default defineConfig({
  test: {
    include: ['test/**/*.test.{ts,mjs}'],
    exclude: [...defaultExclude, 'test/upgrade/**', 'test/shipped/**'],
    // Keeps the plans of interrupted reshards out of the home directory.
    env: { XDG_STATE_HOME: join(tmpdir(), 'kvasir-test-state') },
    reporters: ['default', './test/support/skip-reporter.ts'],
    testTimeout: TEST_MS,
    hookTimeout: TEST_MS,
    expect: { poll: { timeout: WAIT_MS, interval: 20 } },
    // Cluster tests mostly wait. test/support/kvasir-process.ts has ports for four workers.
    maxWorkers: Math.min(4, availableParallelism() + 1),
  },
});
