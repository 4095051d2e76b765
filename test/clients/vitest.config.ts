/** These tests need other languages' tools and libraries, and a network namespace: `.ci/run clients`. */
import { defineConfig } from 'vitest/config';
import { common } from '../../vitest.config.js';
import { TEST_MS } from '../support/timeouts.js';

export default defineConfig({
  test: { ...common, testTimeout: 3 * TEST_MS, fileParallelism: false, include: ['test/clients/*.slow.ts'] },
});
