/** Writes of new keys to a full cache. */
import { oneCommandEach } from '../load/dataset.js';
import type { LoadScenario } from './types.js';

const KEYS = 400_000;
const VALUE_BYTES = 200;
const SET = ['SET', 'key:__rand_int__', '__data__'];

export function evictionScenarios(): LoadScenario[] {
  return ['lru', 'adaptive'].flatMap((policy) =>
    [1, 32].map(
      (pipeline): LoadScenario => ({
        kind: 'load',
        name: `evict-${policy}-p${pipeline}`,
        section: 'A full cache, beside Valkey with allkeys-lru',
        title: `evicting SET, allkeys-${policy}, depth ${pipeline}`,
        standard: true,
        clients: 50,
        pipeline,
        work: { send: SET, keyspace: 1000 * KEYS, valueSize: VALUE_BYTES },
        dataset: {
          name: `a full cache with ${policy}`,
          keys: KEYS,
          overflows: true,
          // The reads train the adaptive policy.
          steps: [
            oneCommandEach(KEYS, SET, VALUE_BYTES),
            oneCommandEach(KEYS, ['GET', 'key:__rand_int__'], 0),
          ],
        },
        serverArgs: ['--maxmemory', '64mb', '--maxmemory-policy', 'allkeys-lru'],
        kvasirArgs: ['--maxmemory-policy', `allkeys-${policy}`],
      }),
    ),
  );
}
