/** These tests are slow, and need Sidekiq from Debian and libraries from PyPI and npm: `.ci/run applications`. */
import { defineConfig } from 'vitest/config';
import { common } from '../../vitest.config.js';
import { TEST_MS } from '../support/timeouts.js';

export default defineConfig({
  test: {
    ...common,
    testTimeout: 4 * TEST_MS,
    fileParallelism: false,
    include: ['test/applications/*.slow.ts'],
  },
});
