/** Compares the memory per key of common kinds of data with Valkey and Redis. */
import { randomUUID } from 'node:crypto';
import type { ModeSettings } from '../options.js';
import { markdownTable, provenance, publish, significant, versions } from '../report/format.js';
import { infoField } from '../servers/resp.js';
import { BenchServer, type ServerProgram } from '../servers/server.js';

const BATCHES = 50;
const DAY = '86400';

interface Shape {
  name: string;
  title: string;
  keys: number;
  /** The commands that create key number `i`. */
  commands(i: number): string[][];
}

/** A number below `limit` that looks random and is the same in every run. */
function scatter(i: number, salt: number, limit: number): number {
  const x = Math.imul(i + 1, 0x9e3779b1) ^ Math.imul(salt + 1, 0x85ebca6b);
  return (Math.imul(x ^ (x >>> 15), 0xc2b2ae35) >>> 4) % limit;
}

/** Lengths vary within each row, so that no server gains from one size that happens to fill a size class. */
const text = (i: number, salt: number, least: number, most: number): string =>
  'v'.repeat(least + scatter(i, salt, most - least + 1));
const key = (prefix: string, i: number): string => `${prefix}:${text(i, 99, 0, 15)}${100_000 + i}`;
const times = (n: number, words: (j: number) => string[]): string[] =>
  Array.from({ length: n }, (_, j) => words(j)).flat();
const timestamp = (i: number, salt: number): string => `${1_760_000_000_000 + scatter(i, salt, 86_400_000)}`;

const SHAPES: readonly Shape[] = [
  {
    name: 'session-string',
    title: 'Session: a string of 80 to 120 B, with a TTL',
    keys: 100_000,
    commands: (i) => [['SET', key('session', i), text(i, 0, 80, 120), 'EX', DAY]],
  },
  {
    name: 'session',
    title: 'Session: a hash with one value of 80 to 120 B',
    keys: 100_000,
    commands: (i) => [['HSET', key('session', i), 'data', text(i, 0, 80, 120)]],
  },
  {
    name: 'session-fields',
    title: 'Session: that value and four short fields, with a TTL',
    keys: 100_000,
    commands: (i) => [
      [
        ...['HSET', key('session', i), 'user', `${i}`, 'created', timestamp(i, 1), 'ip', text(i, 2, 9, 15)],
        ...['csrf', text(i, 3, 32, 32), 'data', text(i, 0, 80, 120)],
      ],
      ['EXPIRE', key('session', i), DAY],
    ],
  },
  {
    name: 'counter',
    title: 'Counter',
    keys: 100_000,
    commands: (i) => [['INCRBY', key('hits', i), `${scatter(i, 0, 100_000)}`]],
  },
  {
    name: 'counter-ttl',
    title: 'Counter with a TTL',
    keys: 100_000,
    commands: (i) => [
      ['INCRBY', key('rate', i), `${scatter(i, 0, 1000)}`],
      ['EXPIRE', key('rate', i), DAY],
    ],
  },
  {
    name: 'job',
    title: 'Job hash: 10 fields as in BullMQ, with 100 to 300 B of data',
    keys: 50_000,
    commands: (i) => [
      [
        ...['HSET', key('bull', i), 'name', text(i, 0, 5, 15), 'data', text(i, 1, 100, 300)],
        ...['opts', text(i, 2, 14, 90), 'timestamp', timestamp(i, 3), 'delay', '0', 'priority', '0'],
      ],
      ['HSET', key('bull', i), 'processedOn', timestamp(i, 4), 'ats', '1'],
      ['HSET', key('bull', i), 'returnvalue', text(i, 5, 4, 30), 'finishedOn', timestamp(i, 6)],
    ],
  },
  {
    name: 'hash-10',
    title: 'Hash of 10 fields with values of 4 to 16 B',
    keys: 100_000,
    commands: (i) => [['HSET', key('user', i), ...times(10, (j) => [`field${j}`, text(i, j, 4, 16)])]],
  },
  {
    name: 'hash-unique',
    title: 'That hash with names of 7 B that no other key has',
    keys: 100_000,
    commands: (i) => [
      [
        'HSET',
        key('user', i),
        ...times(10, (j) => [`f${(2_000_000 + i).toString(36)}${j}`, text(i, j, 4, 16)]),
      ],
    ],
  },
  {
    name: 'hash-ttl',
    title: 'Hash of 5 fields with values of 4 to 16 B, each with a TTL',
    keys: 100_000,
    commands: (i) => [
      [
        ...['HSETEX', key('user', i), 'EX', DAY, 'FIELDS', '5'],
        ...times(5, (j) => [`field${j}`, text(i, j, 4, 16)]),
      ],
    ],
  },
  {
    name: 'hash-ttl-unique',
    title: 'That hash with TTLs, and names of 7 B that no other key has',
    keys: 100_000,
    commands: (i) => [
      [
        ...['HSETEX', key('user', i), 'EX', DAY, 'FIELDS', '5'],
        ...times(5, (j) => [`f${(2_000_000 + i).toString(36)}${j}`, text(i, j, 4, 16)]),
      ],
    ],
  },
  {
    name: 'hash-ttl-each',
    title: 'That hash with shared names, and another TTL for each field',
    keys: 100_000,
    commands: (i) =>
      Array.from({ length: 5 }, (_, j) => [
        ...['HSETEX', key('user', i), 'EX', `${Number(DAY) + 1000 * j}`],
        ...['FIELDS', '1', `field${j}`, text(i, j, 4, 16)],
      ]),
  },
  {
    name: 'zset-200',
    title: 'Sorted set of 200 members of 8 to 23 B, in random order',
    keys: 2000,
    commands: (i) => [
      [
        ...['ZADD', key('board', i)],
        ...times(200, (j) => [`${scatter(i, j, 1_000_000)}`, `${text(j, i, 5, 20)}${100 + j}`]),
      ],
    ],
  },
  {
    name: 'zset-uuids',
    title: 'Sorted set of 129 to 256 UUIDs, with times in milliseconds',
    keys: 2000,
    commands: (i) => [
      ['ZADD', key('feed', i), ...times(129 + scatter(i, 0, 128), (j) => [timestamp(i, j), randomUUID()])],
    ],
  },
];

interface Growth {
  used: number;
  resident: number;
}

/** Bytes per key of the second half of the keys. The first half absorbs one-time allocations. */
async function measure(program: ServerProgram, core: number, shape: Shape): Promise<Growth> {
  const server = await BenchServer.start(program, core, []);
  const fill = async (from: number): Promise<Growth> => {
    const batch = shape.keys / BATCHES;
    for (let first = from; first < from + shape.keys; first += batch)
      await server.client.pipeline(Array.from({ length: batch }, (_, i) => shape.commands(first + i)).flat());
    const resident = await server.settledResidentBytes();
    return {
      used: Number(infoField(await server.client.command('INFO', 'memory'), 'used_memory')),
      resident,
    };
  };
  try {
    const half = await fill(0);
    const all = await fill(shape.keys);
    const keys = Number(await server.client.command('DBSIZE'));
    if (keys !== 2 * shape.keys) throw new Error(`${program.id} holds ${keys} of ${2 * shape.keys} keys`);
    return {
      used: (all.used - half.used) / shape.keys,
      resident: (all.resident - half.resident) / shape.keys,
    };
  } finally {
    server.kill();
  }
}

export async function memoryBench(settings: ModeSettings, redis: ServerProgram | null): Promise<void> {
  const { only, cores, folder } = settings;
  const programs = redis ? [...settings.programs, redis] : settings.programs;
  const unknown = only.find((name) => !SHAPES.some((shape) => shape.name === name));
  if (unknown) throw new Error(`--memory has no row ${unknown}: use ${SHAPES.map((s) => s.name).join(', ')}`);
  const rows = [];
  for (const shape of SHAPES.filter(({ name }) => only.length === 0 || only.includes(name))) {
    const growth = await Promise.all(programs.map((program) => measure(program, cores[0], shape)));
    const figures = (field: keyof Growth) => growth.map((g) => significant(g[field])).join(' / ');
    const ratio = (field: keyof Growth) =>
      (growth[0]![field] / Math.min(...growth.slice(1).map((g) => g[field]))).toFixed(2);
    rows.push({
      Data: shape.title,
      '`used_memory`, B/key': figures('used'),
      ratio: ratio('used'),
      'resident, B/key': figures('resident'),
      'resident ratio': ratio('resident'),
    });
  }
  publish(folder, 'memory.md', [
    '# Memory of common data',
    `${provenance('--memory')}; ${versions(programs)}, in that order and with default settings. ` +
      'Each figure is the growth per key while the data set doubles. A ratio is Kvasir ÷ the smallest peer. Keys have 11 to 29 B.',
    markdownTable(rows),
  ]);
}
