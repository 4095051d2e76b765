/** These tests are slow, and need Debian's python3-redis and ruby-sidekiq: `.ci/run group-clients`. */
import { defineConfig } from 'vitest/config';
import { common } from '../../vitest.config.js';

export default defineConfig({ test: { ...common, include: ['test/group-clients/*.slow.ts'] } });
