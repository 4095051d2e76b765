/** These tests are slow, and need Debian's python3-redis and ruby-sidekiq: `.ci/run group-clients`. */
import { defineConfig } from 'vitest/config';
import base from '../../vitest.config.js';

export default defineConfig({ test: { ...base.test, include: ['test/group-clients/*.slow.ts'] } });
