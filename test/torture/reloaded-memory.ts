/** The scenario `reloaded-memory`: data that commands have built take no more memory on a replica or after a restart. */
import type { Random } from '../interop/differential/random.js';
import { blob } from './dataset.js';
import { FAR_FUTURE_MS } from './determinism.js';
import { megabytes } from './memory.js';
import { waitForReplica } from './replica.js';
import type { Round } from './round.js';
import { MB, type Server, waitFor } from './server.js';

type Commands = (string | number)[][];
/** Chooses the parameters of one kind of key, and returns the commands that build each such key. */
type Kind = (random: Random) => (key: string) => Commands;

const BYTES_PER_KIND = 3 * MB;
const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
const sizeOf = (random: Random): number => random.pick([3, 20, 100, 200, 300, 900]);

const KINDS: Record<string, Kind> = {
  'hashes that have lost fields': (random) => {
    const prefix = random.word();
    const names = range(random.int(8, 40)).map((i) => `feature:${prefix}:${i}`);
    const dated = random.pick([0, 0, 2]);
    return (key) => {
      const order = random.shuffle([...names]);
      const expiring = order.splice(0, random.int(1, names.length >> 1));
      return [
        ['HSET', key, ...names.flatMap((name) => [name, 1])],
        ['HPEXPIRE', key, 1, 'FIELDS', expiring.length, ...expiring],
        ...order.slice(0, dated).map((name) => ['HPEXPIREAT', key, FAR_FUTURE_MS, 'FIELDS', 1, name]),
      ];
    };
  },
  hashes: (random) => {
    const [size, longest] = [sizeOf(random), random.pick([8, 100])];
    return (key) => [['HSET', key, ...range(size).flatMap((i) => [`field${i}`, blob(random, 0, longest)])]];
  },
  sets: (random) => {
    const [size, prefix] = [sizeOf(random), random.pick(['', 'm'])];
    return (key) => [['SADD', key, ...range(size).map((i) => prefix + i)]];
  },
  'sorted sets': (random) => {
    const [size, spread] = [sizeOf(random), random.pick([0, 1000])];
    return (key) => [['ZADD', key, ...range(size).flatMap((i) => [i + random.int(0, spread), `m${i}`])]];
  },
  lists: (random) => {
    const size = sizeOf(random);
    return (key) => [['RPUSH', key, ...range(size).map(() => blob(random, 0, 40))]];
  },
  streams: (random) => {
    const size = sizeOf(random);
    return (key) => range(size).map((i) => ['XADD', key, `1-${i}`, 'n', i]);
  },
  'copies of a long value': (random) => {
    const write = random.pick([['SET'], ['RPUSH'], ['HSET', 'f']]);
    return (key) => [
      [write[0]!, key, ...write.slice(1), blob(random, 10_000, 20_000)],
      ...range(3).map((i) => ['COPY', key, `${key}:${i}`]),
    ];
  },
  documents: (random) => {
    const size = sizeOf(random);
    return (key) => [['JSON.SET', key, '$', JSON.stringify(range(size).map((id) => ({ id, owner: key })))]];
  },
};

async function dataMemory(server: Server): Promise<number> {
  const info = await server.info('memory');
  const buffers = [
    'mem_clients_normal',
    'mem_clients_slaves',
    'mem_replication_backlog',
    'used_memory_startup',
  ];
  return buffers.reduce((rest, field) => rest - Number(info[field]), Number(info.used_memory));
}

export async function fitReloadedData(round: Round): Promise<string[]> {
  const { random } = round;
  const primary = await round.createServer('primary').start();
  const kinds = random.shuffle(Object.keys(KINDS)).slice(0, 3);
  round.stepName = kinds.join(', ');
  for (const kind of kinds) {
    const build = KINDS[kind]!(random);
    const full = (await dataMemory(primary)) + BYTES_PER_KIND;
    for (let batch = 0; (await dataMemory(primary)) < full; batch++)
      await primary.data.pipeline(range(40).flatMap((i) => build(`${kind}:${batch}:${i}`)));
  }
  let expired: string | undefined;
  await waitFor('the fields to expire', async () => {
    await new Promise((resolve) => setTimeout(resolve, 100));
    const before = expired;
    expired = (await primary.info('stats')).expired_fields;
    return expired === before;
  });
  const original = await dataMemory(primary);
  const assertFits = async (copy: Server): Promise<void> => {
    const bytes = await dataMemory(copy);
    if (bytes > 1.05 * original)
      throw new Error(`${copy.name} takes ${megabytes(bytes)} for data of ${megabytes(original)}`);
  };
  const replica = await round.createServer('replica', ['--replicaof', `127.0.0.1 ${primary.port}`]).start();
  await waitForReplica(primary, replica);
  await assertFits(replica);
  await primary.call('SAVE');
  await primary.kill();
  await primary.start();
  await assertFits(primary);
  return [...kinds, megabytes(original)];
}
