import { defineConfig } from 'vitest/config';
import { common } from '../../vitest.config.js';

/** These tests need a built 0.2.0 in KVASIR_RELEASE and 0.3.0 in KVASIR_RELEASE_0_3, so `npm test` leaves them out. `.ci/run upgrade` builds them. */
export default defineConfig({ test: { ...common, include: ['test/upgrade/*.test.ts'] } });
