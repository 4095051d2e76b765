import { bool, IMMUTABLE, int, text } from '../parameter.js';

export const tier = [
  text('tier-dir', null, {
    description:
      'Directory on a local SSD for the [tier](../guides/less-memory.md#keep-cold-strings-on-ssd), which holds cold strings. Experimental.',
    origin: 'kvasir',
    flags: IMMUTABLE,
  }),
  int('tier-size', 0, 2 ** 42, 0, {
    description: "Size of the tier's file, 4 to 32 times `maxmemory`. Values may fill half of it.",
    origin: 'kvasir',
    flags: IMMUTABLE,
    unit: 'memory',
  }),
  bool('debug-force-tier', false, {
    description: 'For tests: move every `raw` string to the tier after each command, with any `maxmemory`.',
    origin: 'kvasir',
    flags: IMMUTABLE,
  }),
] as const;
