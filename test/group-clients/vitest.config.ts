/** These tests are slow, and need clients from Debian and a network namespace: `.ci/run group-clients`. */
import { defineConfig } from 'vitest/config';
import { common } from '../../vitest.config.js';

// Each file starts many processes, which would make the others' nodes miss their timeouts.
export default defineConfig({
  test: { ...common, fileParallelism: false, include: ['test/group-clients/*.slow.ts'] },
});
