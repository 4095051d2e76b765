/** These tests need root, QEMU and a network namespace: `.ci/run vm`. */
import { defineConfig } from 'vitest/config';
import { common } from '../../vitest.config.js';

export default defineConfig({ test: { ...common, testTimeout: 3_600_000, include: ['test/vm/*.test.ts'] } });
