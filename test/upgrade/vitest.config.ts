import { defineConfig } from 'vitest/config';
import { common } from '../../vitest.config.js';

/** These tests need a built 0.2.0 in KVASIR_RELEASE, so `npm test` leaves them out. `.ci/run upgrade` builds one. */
export default defineConfig({ test: { ...common, include: ['test/upgrade/*.test.ts'] } });
