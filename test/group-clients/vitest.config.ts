/** These tests are slow, and need clients from Debian and a network namespace: `.ci/run group-clients`. */
import { defineConfig } from 'vitest/config';
import { common } from '../../vitest.config.js';

// The files share their loopback addresses and the firewall.
export default defineConfig({
  test: { ...common, fileParallelism: false, include: ['test/group-clients/*.slow.ts'] },
});
