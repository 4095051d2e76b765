import { defineConfig } from 'vitest/config';
import { common } from '../../vitest.config.js';

/** These tests need built releases in KVASIR_RELEASE (0.2.0), KVASIR_RELEASE_0_3 and KVASIR_RELEASE_0_4, so `npm test` leaves them out. `.ci/run upgrade` builds them. */
export default defineConfig({ test: { ...common, include: ['test/upgrade/*.test.ts'] } });
