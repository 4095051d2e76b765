import type { Language } from '../program.js';

export default {
  // Optimising the library takes over a minute.
  build: [['go', 'build', '-buildvcs=false', '-gcflags=github.com/redis/go-redis/v9=-N -l', '-o', 'writer']],
  programs: [
    {
      name: 'go-redis',
      command: (directory) => [`${directory}/writer`],
      databases: { group: 1, cluster: 0 },
      hasFieldTtls: true,
    },
  ],
} satisfies Language;
