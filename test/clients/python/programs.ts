import type { Language } from '../program.js';

export default {
  build: [
    // Without --clear, an environment from an earlier run keeps its interpreter.
    ['python3', '-m', 'venv', '--clear', 'venv'],
    ['venv/bin/pip', 'install', 'valkey==6.2.0'],
  ],
  programs: [
    {
      name: 'valkey-py',
      command: (directory) => [`${directory}/venv/bin/python`, `${directory}/writer.py`],
      databases: { group: 1, cluster: 0 },
      hasFieldTtls: true,
    },
  ],
} satisfies Language;
