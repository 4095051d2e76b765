/**
 * No small request makes a limited server take much memory. The requests are derived from the syntax in the
 * command table, so a new command is swept too.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { type Command, CommandTable } from '../../../src/commands/registry.js';
import { type Argument, COMMAND_FLAG } from '../../../src/commands/spec.js';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';
import { type RespClient, RespError } from '../../support/resp-client.js';
import { SANITIZED } from '../../support/sanitized.js';

const MB = 2 ** 20;
/** REPEATS copies of LARGE are 128 MB. */
const LARGE = 'x'.repeat(64 * 1024);
const REPEATS = 2000;
/** A list of search properties has at most 2,048 words, and `f AS g` takes three. */
const MOST_ALIASES = 680;
const ALLOWED_GROWTH = 40 * MB;

/** Written to clear_refs, this lowers the peak of the resident memory to its present size. */
const RESET_PEAK = '5';
const LIMIT_ERROR = /^OOM|memory|limit/i;

/** Each fills a key that is named after a command group or an ACL category. The element `1` is large. */
const SAMPLES: Record<string, string[]> = {
  string: ['SET', 'string', LARGE],
  list: ['RPUSH', 'list', LARGE],
  set: ['SADD', 'set', LARGE],
  hash: ['HSET', 'hash', '1', LARGE],
  sortedset: ['ZADD', 'sortedset', '1', LARGE],
  geo: ['GEOADD', 'geo', '1', '1', '1', '1', '1', LARGE],
  stream: ['XADD', 'stream', '1-1', '1', LARGE],
  pathhash: ['PHSET', 'pathhash', '1', 'FIELDS', '1', '1', LARGE],
  json: ['JSON.SET', 'json', '$', JSON.stringify({ 1: [LARGE] })],
  bloom: ['BF.RESERVE', 'bloom', '0.01', '50000'],
  cuckoo: ['CF.INSERT', 'cuckoo', 'CAPACITY', '50000', 'ITEMS', '1'],
  cms: ['CMS.INITBYDIM', 'cms', '100', '5'],
  topk: ['TOPK.RESERVE', 'topk', '10'],
  leader: ['TOPK.ADD', 'topk', LARGE],
  tdigest: ['TDIGEST.CREATE', 'tdigest'],
  'time-series': ['TS.ADD', 'time-series', '1', '1', 'LABELS', '1', LARGE],
  'vector-sets': ['VADD', 'vector-sets', 'VALUES', '1', '1', LARGE],
  attributes: ['VADD', 'vector-sets', 'VALUES', '1', '1', '1', 'SETATTR', JSON.stringify({ a: LARGE })],
  search: 'FT.CREATE search PREFIX 1 hash SCHEMA 1 AS f TAG 1 AS t TEXT'.split(' '),
  group: ['XGROUP', 'CREATE', 'stream', '1', '0'],
};

const times = (count: number, unit: (i: number) => string[]) =>
  Array.from({ length: count }, (_, i) => unit(i)).flat();
const counted = (token: string, items: string[]) => [token, `${items.length}`, ...items];
const aggregate = (...steps: string[]) => ['FT.AGGREGATE', 'search', '*', 'LOAD', '1', '@f', ...steps];
const withParameter = (query: string) => ['search', query, 'PARAMS', '2', 'p', LARGE, 'DIALECT', '2'];

/** The table does not describe the languages inside arguments, or the options that need distinct names. */
const EXPRESSIONS: string[][][] = [
  [['JSON.GET', 'json', `$["1"]${JSON.stringify(Array(REPEATS).fill(0))}`]],
  [['JSON.GET', 'json', 'INDENT', LARGE, 'NEWLINE', LARGE, ...times(REPEATS, () => ['$'])]],
  [
    ['JSON.SET', 'json', '$', JSON.stringify(Array(REPEATS).fill(0))],
    ['JSON.SET', 'json', '$[*]', `"${LARGE}"`],
  ],
  [['JSON.GET', 'json', ...times(REPEATS, () => ['$'])]],
  [['SORT', 'list', 'ALPHA', ...times(REPEATS, () => ['GET', '#'])]],
  [['SORT', 'list', 'ALPHA', ...times(REPEATS, () => ['GET', '#']), 'STORE', 'new']],
  [['BF.RESERVE', 'new', '0.01', '100000000']],
  [['VADD', 'new', 'REDUCE', '4096', 'FP32', '\0'.repeat(4 * 4096), 'a']],
  [['VADD', 'new', 'VALUES', '1', '1', 'a', 'M', '4096', 'EF', '1000000']],
  [['VSIM', 'vector-sets', 'ELE', '1', 'COUNT', '1000000000', 'EF', '1000000', 'WITHATTRIBS']],
  [
    [
      'FT.SEARCH',
      'search',
      '*',
      ...counted(
        'RETURN',
        times(MOST_ALIASES, (i) => ['f', 'AS', `f${i}`]),
      ),
    ],
  ],
  [['FT.SEARCH', 'search', '*', 'SORTBY', 'f', 'LIMIT', '0', '10000000']],
  [['FT.SEARCH', ...withParameter('$p '.repeat(REPEATS))]],
  [['FT.SEARCH', ...withParameter(`@f:{${Array(REPEATS).fill('$p').join('|')}}`)]],
  [['FT.EXPLAIN', ...withParameter('$p '.repeat(REPEATS))]],
  [
    aggregate(
      ...counted(
        'LOAD',
        times(MOST_ALIASES, (i) => ['@f', 'AS', `f${i}`]),
      ),
    ),
  ],
  [aggregate(...times(12, () => ['APPLY', 'format("%s%s",@f,@f)', 'AS', 'f']))],
  [aggregate(...times(12, () => ['APPLY', 'format("%s%s",@f,@f)', 'AS', 'f']), 'WITHCURSOR')],
  [aggregate('GROUPBY', '0', ...times(REPEATS, (i) => ['REDUCE', 'TOLIST', '1', '@f', 'AS', `f${i}`]))],
  [
    [
      'FT.CREATE',
      'new',
      ...'SCHEMA v VECTOR HNSW 10 TYPE FLOAT32 DIM 32768 DISTANCE_METRIC L2 INITIAL_CAP 1000000 M 512'.split(
        ' ',
      ),
    ],
  ],
  ...['TAG', 'TEXT'].map((type) => [
    ['FT.CREATE', 'new', 'SCHEMA', ...times(1000, (i) => ['1', 'AS', `f${i}`, type])],
    ['HSET', 'words', '1', 'x,'.repeat(LARGE.length / 2)],
    ['FT.SEARCH', 'new', '*', 'NOCONTENT'],
  ]),
  [['EVAL', `local t = {} for i = 1, ${REPEATS} do t[i] = ARGV[1] end return t`, '0', LARGE]],
];

/** These would stop the server, pause or close the test's own client, write files, or compute for long. */
const LEFT_OUT = /^(shutdown|p?sync|save|bgsave|bgrewriteaof|pfselftest|client\|(pause|kill))$/;

const flatten = (args: readonly Argument[] = []): Argument[] =>
  args.flatMap((argument) => [argument, ...flatten(argument.arguments)]);

const commands = new CommandTable().all.filter(
  ({ fullName, spec }) =>
    spec.handler !== undefined &&
    !LEFT_OUT.test(fullName) &&
    // A command with an address would connect to it.
    !flatten(spec.arguments).some(({ name }) => /^(host|ip)$/.test(name)),
);

interface Shape {
  key: string;
  /** The one optional argument or alternative to include. */
  option: Argument | undefined;
  repeats: number;
  /** Whether patterns, paths, ranges and counts select all that they can. */
  wildcards: boolean;
}

function word({ name, type }: Argument, { key, repeats, wildcards }: Shape): string {
  if (type === 'key') return /^dest/.test(name) ? 'destination' : key;
  if (name === 'index' && key === 'search') return key;
  if (name === 'query') return '*';
  if (key === 'search' && /^(field|property)/.test(name)) return wildcards ? 'f' : '@f';
  if (key === 'search' && name === 'count' && !wildcards) return `${repeats}`;
  if (key === 'vector-sets' && /^(start|end)$/.test(name)) return name === 'start' ? '-' : '+';
  if (/^num|s-count$/.test(name)) return `${repeats}`;
  if (/^id$/i.test(name)) return '0';
  if (key === 'json' && /path/.test(name)) return wildcards ? '$..*' : '$';
  if (/^command/.test(name)) return 'client';
  // For SORT, `#` is the element itself.
  if (type === 'pattern') return wildcards ? '*' : '#';
  if (!wildcards) return '1';
  if (name === 'count') return `${-10 * REPEATS}`;
  if (/^(start|min)$/.test(name)) return key === 'stream' ? '-' : '0';
  if (/^(stop|end|max)$/.test(name)) return key === 'stream' ? '+' : name === 'max' ? 'inf' : '-1';
  return '1';
}

function words(argument: Argument, shape: Shape): string[] {
  const hasOption = (candidate: Argument) => flatten([candidate]).some((one) => one === shape.option);
  if (argument.optional && !hasOption(argument)) return [];
  const { type, multiple, multipleToken, arguments: parts = [] } = argument;
  const inner = multiple ? { ...shape, repeats: 1 } : shape;
  const chosen = type === 'oneof' ? [parts.find(hasOption) ?? parts[0]!] : parts;
  const isValue = type !== 'pure-token' && parts.length === 0;
  const value = isValue ? [word(argument, inner)] : chosen.flatMap((part) => words(part, inner));
  const token = argument.token === undefined ? [] : [argument.token];
  const repeat = (unit: string[]) =>
    Array<string[]>(multiple ? shape.repeats : 1)
      .fill(unit)
      .flat();
  return multipleToken ? repeat([...token, ...value]) : [...token, ...repeat(value)];
}

const toResp = (all: string[]) =>
  `*${all.length}\r\n${all.map((one) => `$${one.length}\r\n${one}\r\n`).join('')}`;

const encode = ({ fullName, spec }: Command, shape: Shape) =>
  toResp([...fullName.split('|'), ...(spec.arguments ?? []).flatMap((one) => words(one, shape))]);

/** A command without a type of its own gets a string and a list. */
function keysFor({ spec, group }: Command): string[] {
  const own = [...(spec.categories ?? []), group].find((name) => name in SAMPLES);
  return own !== undefined && !spec.categories?.includes('list') ? [own] : ['string', 'list'];
}

function repeatedArguments(command: Command): Set<string> {
  const args = flatten(command.spec.arguments);
  const amplifies = args.some(({ multiple, name }) => multiple || name === 'count');
  const requests = keysFor(command).flatMap((key) =>
    (amplifies ? [undefined, ...args] : []).flatMap((option) =>
      [false, true].map((wildcards) => encode(command, { key, option, wildcards, repeats: REPEATS })),
    ),
  );
  return new Set(requests);
}

function transactions(command: Command): Set<string> {
  const requests = keysFor(command).map((key) =>
    encode(command, { key, option: undefined, wildcards: true, repeats: 1 }),
  );
  return new Set(requests.map((request) => `MULTI\r\n${request.repeat(REPEATS)}EXEC\r\n`));
}

// The sanitizer's allocator does not reuse freed memory soon.
describe.skipIf(SANITIZED)('under maxmemory 16mb and an output limit of 1 MB', () => {
  let server: RunningKvasir;
  let admin: RespClient;

  const peak = () =>
    Number(/^VmHWM:\s*(\d+)/m.exec(readFileSync(`/proc/${server.pid}/status`, 'latin1'))![1]) * 1024;
  const disconnections = () => infoField(admin, 'client_output_buffer_limit_disconnections', 'stats');

  async function fill(): Promise<void> {
    const replies = await admin.pipeline([['FLUSHALL', 'SYNC'], ...Object.values(SAMPLES)]);
    expect(replies.filter((reply) => reply instanceof RespError)).toEqual([]);
  }

  async function start(): Promise<void> {
    server = await startKvasir([
      ...['--client-output-buffer-limit', 'normal 1mb 0 0', '--maxmemory', '16mb'],
      ...['--script-memory-limit', '16mb', '--save', ''],
      // A reply that refers to the values would take no memory.
      ...['--min-string-size-avoid-copy-reply', '0'],
    ]);
    admin = await server.connect();
    await fill();
  }

  beforeEach(start);
  afterEach(() => server.kill());

  /** The end of the input also ends the wait of a blocking command. */
  async function send(request: string): Promise<void> {
    const socket = connect(server.port, '127.0.0.1');
    await new Promise((resolve) => socket.on('error', resolve).on('close', resolve).end(request).resume());
  }

  /** Fails the test if the peak grows too much, and then goes on with a new server. */
  async function measure(request: string, run = send): Promise<void> {
    writeFileSync(`/proc/${server.pid}/clear_refs`, RESET_PEAK);
    const baseline = peak();
    await run(request);
    const growth = peak() - baseline;
    if (growth < ALLOWED_GROWTH) return;
    expect.soft(growth, JSON.stringify(request.slice(0, 160))).toBeLessThan(ALLOWED_GROWTH);
    await server.kill();
    await start();
  }

  /** Returns the commands whose client was closed for the output limit. */
  async function sweep(requestsOf: (command: Command) => Set<string>): Promise<string[]> {
    const closed: string[] = [];
    for (const command of commands) {
      const requests = requestsOf(command);
      if (requests.size === 0) continue;
      const before = await disconnections();
      for (const request of requests) {
        await measure(request);
        if (command.flags & COMMAND_FLAG.write) await fill();
      }
      if (Number(await disconnections()) > Number(before)) closed.push(command.fullName);
    }
    return closed;
  }

  test('every command, with repeated arguments and wildcards', async () => {
    expect(await sweep(repeatedArguments)).toEqual(
      expect.arrayContaining('mget hmget xread phget command|docs json.get json.mget vrandmember'.split(' ')),
    );
  });

  test('every command, repeated in a transaction', async () => {
    expect(await sweep(transactions)).toEqual(
      expect.arrayContaining('get lrange hgetall xrange dump info json.get vgetattr ft.search'.split(' ')),
    );
  });

  test('paths, queries, schemas and scripts that multiply a value', async () => {
    for (const requests of EXPRESSIONS) {
      await measure(requests.map(toResp).join(''), async () => {
        const client = await server.connect();
        const replies = await client.pipeline(requests).catch(() => []);
        expect
          .soft(replies.filter((reply) => reply instanceof RespError && !LIMIT_ERROR.test(reply.message)))
          .toEqual([]);
      });
      await fill();
    }
  });

  test('open cursors', async () => {
    const copies = counted(
      'LOAD',
      times(30, (i) => ['@f', 'AS', `f${i}`]),
    );
    await admin.send('HSET', 'hash2', '1', LARGE);
    const query = aggregate(...copies, 'WITHCURSOR', 'COUNT', '1');
    await measure(toResp(query), async () => {
      // A row takes 2 MB.
      await admin.send('CONFIG', 'SET', 'client-output-buffer-limit', 'normal 4mb 0 0');
      let reply: unknown;
      for (let i = 0; i < 30 && !(reply instanceof RespError); i++) reply = await admin.send(...query);
      expect(reply).toHaveProperty('message', 'Open cursors would hold more than 16 MB of memory');
    });
  });
});
