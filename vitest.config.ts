import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { defineConfig, type TestUserConfig } from 'vitest/config';
import { PROJECTS } from './test/support/projects.js';
import { TEST_MS, WAIT_MS } from './test/support/timeouts.js';

// Node parses these certificates at every start, which adds a fifth to a server's. No test needs them.
delete process.env.NODE_EXTRA_CA_CERTS;

export const common: TestUserConfig = {
  // Keeps the plans of interrupted reshards out of the home directory.
  env: { XDG_STATE_HOME: join(tmpdir(), 'kvasir-test-state') },
  reporters: ['default', './test/support/skip-reporter.ts'],
  testTimeout: TEST_MS,
  hookTimeout: TEST_MS,
  expect: { poll: { timeout: WAIT_MS, interval: 20 } },
  // Node loads the built package itself, as it does for an application.
  server: { deps: { external: [/\/dist\/bundle\//] } },
  // More workers would make healthy nodes miss their timeouts. test/support/kvasir-process.ts has ports for six.
  maxWorkers: Math.min(6, availableParallelism() + 1),
};

export default defineConfig({
  test: { ...common, projects: PROJECTS.map((test) => ({ extends: true, test })) },
});
