import type { Language } from '../program.js';

export default {
  build: [['go', 'build', '-buildvcs=false', '-o', 'writer']],
  programs: [
    {
      name: 'go-redis',
      command: (directory) => [`${directory}/writer`],
      databases: { group: 1, cluster: 0 },
      hasFieldTtls: true,
    },
  ],
} satisfies Language;
