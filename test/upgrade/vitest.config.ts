import { defineConfig } from 'vitest/config';
import { common } from '../../vitest.config.js';

/** These tests need built releases, so `npm test` leaves them out. `.ci/run upgrade` builds them. */
export default defineConfig({ test: { ...common, include: ['test/upgrade/*.test.ts'] } });
