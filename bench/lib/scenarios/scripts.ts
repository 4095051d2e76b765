import { createHash } from 'node:crypto';
import { type Dataset, strings } from '../load/dataset.js';
import type { LoadScenario } from './types.js';

const THREE_CALLS =
  "redis.call('SET', KEYS[1], ARGV[1]) redis.call('EXPIRE', KEYS[1], 1000) return redis.call('GET', KEYS[1])";
const LOOP = 'local sum = 0 for i = 1, 1000000 do sum = sum + i % 7 end return sum';

const digest = (source: string): string => createHash('sha1').update(source).digest('hex');

function withScripts(dataset: Dataset, sources: readonly string[]): Dataset {
  const load = sources.map((source) => ({
    send: ['SCRIPT', 'LOAD', source],
    requests: 1,
    keyspace: 1,
    valueSize: 0,
  }));
  return { ...dataset, name: `${dataset.name} and scripts`, steps: [...dataset.steps, ...load] };
}

export function scriptScenarios(keys: number, valueSize: number): LoadScenario[] {
  const common = {
    kind: 'load' as const,
    section: 'Scripts',
    standard: true,
    serverArgs: [],
    dataset: withScripts(strings(keys, valueSize), [THREE_CALLS, LOOP]),
  };
  return [
    {
      ...common,
      name: 'evalsha-3-p32',
      title: 'EVALSHA of three calls, pipeline depth 32',
      clients: 50,
      pipeline: 32,
      work: {
        send: ['EVALSHA', digest(THREE_CALLS), '1', 'key:__rand_int__', '__data__'],
        keyspace: keys,
        valueSize,
      },
    },
    {
      ...common,
      name: 'evalsha-loop',
      title: 'EVALSHA of a million turns of a loop',
      clients: 2,
      pipeline: 1,
      work: { send: ['EVALSHA', digest(LOOP), '0'], keyspace: 1, valueSize: 0 },
    },
  ];
}
