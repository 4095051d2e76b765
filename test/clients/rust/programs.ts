import type { Language } from '../program.js';

export default {
  build: [['cargo', 'build', '--target-dir', 'target']],
  programs: [
    {
      name: 'redis-rs',
      command: (directory) => [`${directory}/target/debug/writer`],
      databases: { group: 1, cluster: 1 },
      hasFieldTtls: true,
      needsSentinelPort: true,
    },
  ],
} satisfies Language;
