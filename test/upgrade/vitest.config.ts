import { defineConfig } from 'vitest/config';
import base from '../../vitest.config.js';

/** These tests need a built 0.2.0 in KVASIR_RELEASE, so `npm test` leaves them out. `.ci/run upgrade` builds one. */
export default defineConfig({ test: { ...base.test, include: ['test/upgrade/*.test.ts'], exclude: [] } });
