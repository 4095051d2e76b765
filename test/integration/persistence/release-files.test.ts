/** Files written by earlier releases load completely. */
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer } from 'kvasir';
import { describe, expect, onTestFinished, test } from 'vitest';
import { freePort, KvasirProcess, type ProcessSettings } from '../../support/kvasir-process.js';
import { RespError } from '../../support/resp-client.js';
import { KVASIR, ToolProcess } from '../../support/tool-process.js';

function copyFixture(name: string, release = '0.1.0') {
  const directory = mkdtempSync(join(tmpdir(), 'kvasir-release-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  cpSync(new URL(`../../fixtures/release-${release}/${name}`, import.meta.url), directory, {
    recursive: true,
  });
  return directory;
}

async function open(directory: string, options: string[], settings: ProcessSettings = {}) {
  const server = await KvasirProcess.launch(directory, options, settings);
  onTestFinished(() => server.kill());
  await server.ready();
  return server.connect();
}

const DEADLINE = 4_102_444_800_000;
const LONG = 'x'.repeat(70);
const group = (consumers: number, pending: number, id: string, read: number | null, lag: number | null) => [
  ...['name', 'group', 'consumers', consumers, 'pending', pending],
  ...['last-delivered-id', id, 'entries-read', read, 'lag', lag],
];

const CONTENTS: [command: string, reply: unknown][] = [
  ['DBSIZE', 19],
  ['MGET text number expiring counter', ['hello', '-12345', 'soon', '1']],
  ['MGET binary compressed', ['\0\xff\r\n', 'abc'.repeat(100)]],
  ['PEXPIRETIME expiring', DEADLINE],
  ['LRANGE list 0 -1', ['a', '2', 'c', 'd']],
  ['LRANGE long-list 0 -1', ['0', '1', '2'].map((digit) => digit.repeat(3000))],
  ['SORT intset', ['1', '2', '70000']],
  ['SORT set ALPHA', ['a', 'b']],
  ['SORT long-set ALPHA', ['a', LONG]],
  ['ZRANGE zset 0 -1 WITHSCORES', ['a', '-inf', 'b', '1.5']],
  ['ZRANGE long-zset 0 -1 WITHSCORES', ['a', '1', LONG, '2']],
  ['HGETALL hash', ['a', '1', 'b', 'two']],
  ['HGETALL long-hash', ['a', LONG]],
  ['HMGET field-ttl a b c', ['1', '2', '3']],
  ['HPEXPIRETIME field-ttl FIELDS 3 a b c', [DEADLINE + 1, -1, DEADLINE + 2]],
  ['PFCOUNT hll', 3],
  [
    'XRANGE stream - +',
    [
      ['1-1', ['f', 'a']],
      ['1-3', ['g', 'c']],
    ],
  ],
  ['XINFO GROUPS stream', [group(2, 1, '1-1', 1, null)]],
  ['XPENDING stream group - + 9', [['1-1', 'alice', expect.any(Number), 3]]],
  ['XINFO GROUPS empty-stream', [group(0, 0, '0-0', null, 0)]],
  ['FCALL lua_get 1 text', 'hello'],
  ['FCALL js_get 1 text', 'hello'],
  ['SELECT 9', 'OK'],
  ['GET other', 'database!'],
];

test.each([
  ['rdb', 'no'],
  ['aof-rdb-base', 'yes'],
  ['aof-command-base', 'yes'],
])('the data in %s', async (name, appendonly) => {
  const client = await open(copyFixture(name), ['--appendonly', appendonly, '--aof-load-truncated', 'no']);
  for (const [command, reply] of CONTENTS)
    expect(await client.send(...command.split(' ')), command).toEqual(reply);
});

/** Free ports replace those in the file, so that the node contacts no cluster that runs on this machine. */
async function openNode(release: string, ...options: string[]) {
  const directory = copyFixture('cluster', release);
  const path = join(directory, 'nodes.conf');
  const [port, bus] = [await freePort(), await freePort()];
  let saved = readFileSync(path, 'utf8').replace(':7000@17000', `:${port}@${bus}`);
  for (const other of ['@17001', '@17002', '@17003']) saved = saved.replace(other, `@${await freePort()}`);
  writeFileSync(path, saved);
  const cluster = [
    '--cluster-enabled',
    'yes',
    '--cluster-port',
    `${bus}`,
    '--cluster-node-timeout',
    '600000',
  ];
  const client = await open(directory, [...cluster, ...options], { port });
  if (options.includes('--requirepass')) await client.send('AUTH', 'example');
  rmSync(path);
  expect(await client.send('CLUSTER', 'SAVECONFIG')).toBe('OK');
  const withoutLinkState = (text: string) => text.replace(/\d+ \d+ (\d+) (dis)?connected/g, '$1');
  return { client, before: withoutLinkState(saved), after: withoutLinkState(readFileSync(path, 'utf8')) };
}

test('nodes.conf with doubtful slots', async () => {
  const { before, after } = await openNode('0.1.0');
  expect(before).toContain('doubtfulSlots 100-199,3300');
  expect(after).toBe(before);
});

test('an ACL file', async () => {
  const directory = copyFixture('acl');
  const path = join(directory, 'users.acl');
  const client = await open(directory, ['--aclfile', path]);
  expect(await client.send('ACL', 'LIST')).toEqual(readFileSync(path, 'utf8').trimEnd().split('\n'));
  expect(await client.send('AUTH', 'app', 'example')).toBe('OK');
  expect(await client.send('LPUSH', 'queue:1', 'job')).toBe(1);
  expect(await client.send('SET', 'shared:1', 'value')).toBeInstanceOf(RespError);
});

test('a rewritten configuration file', async () => {
  const directory = copyFixture('config');
  const client = await open(directory, [], { config: join(directory, 'kvasir.conf') });
  for (const [name, value] of Object.entries({
    databases: '4',
    'io-uring': 'no',
    maxmemory: '104857600',
    'maxmemory-policy': 'allkeys-lfu',
    'notify-keyspace-events': 'xE',
    primaryauth: 'two "words"',
    'latency-tracking-info-percentiles': '50 99.5',
    'shutdown-on-sigterm': 'nosave now',
    'client-output-buffer-limit': expect.stringContaining('pubsub 1048576 524288 30'),
  })) {
    expect(await client.send('CONFIG', 'GET', name)).toEqual([name, value]);
  }
  expect(await client.send('AUTH', 'app', 'example')).toBe('OK');
});

describe('release 0.2.0', () => {
  const DOCUMENT =
    '{"name":"caf\xc3\xa9","tags":["a",null,true,7],"price":1.5,"stock":{"count":9007199254740993}}';
  const NEW_TYPES: [command: string, reply: unknown][] = [
    ['DBSIZE', 4],
    ['JSON.GET document', DOCUMENT],
    ['PEXPIRETIME document', DEADLINE],
    ['BF.MEXISTS growing a b c d e f g absent', [1, 1, 1, 1, 1, 1, 1, 0]],
    [
      'BF.INFO growing',
      expect.arrayContaining(['Capacity', 12, 'Number of filters', 2, 'Error rate', '0.001']),
    ],
    ['BF.CARD growing', 7],
    ['BF.MEXISTS fixed x absent', [1, 0]],
    ['BF.INFO fixed', expect.arrayContaining(['Capacity', 20, 'Expansion rate', null])],
    ['PHPREFIXES routes /api/billing/7', ['/api/billing', '/api', '']],
    ['PHGETALL routes /api', ['backend', 'main', 'weight', '2']],
  ];

  test.each([
    ['rdb', 'no'],
    ['aof-command-base', 'yes'],
  ])('JSON, Bloom filters and path hashes in %s', async (name, appendonly) => {
    const client = await open(copyFixture(name, '0.2.0'), [
      '--appendonly',
      appendonly,
      '--aof-load-truncated',
      'no',
    ]);
    for (const [command, reply] of NEW_TYPES)
      expect(await client.send(...command.split(' ')), command).toEqual(reply);
  });

  test('an ACL file with roles', async () => {
    const directory = copyFixture('acl', '0.2.0');
    const path = join(directory, 'users.acl');
    const client = await open(directory, ['--aclfile', path]);
    expect(await client.send('ACL', 'LIST')).toEqual(readFileSync(path, 'utf8').trimEnd().split('\n'));
    expect(await client.send('AUTH', 'app', 'example')).toBe('OK');
    expect(await client.send('LPUSH', 'queue:1', 'job')).toBe(1);
    expect(await client.send('GET', 'report:1')).toBeNull();
    expect(await client.send('SET', 'report:1', 'value')).toBeInstanceOf(RespError);
  });

  test('the directory of a durable primary, whose files count as complete', async () => {
    const { client, before, after } = await openNode(
      '0.2.0',
      '--durable-replication',
      'yes',
      '--appendonly',
      'yes',
    );
    expect(before).toMatch(/ durability clean-shutdown-aof inSync \S+\n$/);
    // A primary that waits for its replica's offset saves no `durability`.
    expect(after.replace(/ durability aof-written:.*/, '')).toBe(before.replace(/ durability .*/, ''));
    expect(after).toContain(' durability ');
    expect(await client.send('CLUSTER', 'GETKEYSINSLOT', 3300, 9)).toEqual(['{b}key']);
  });
});

test.each([
  ['rdb', 'no'],
  ['aof-command-base', 'yes'],
])('a stream in the %s of 0.5.0 keeps its released entry and its idempotency', async (name, appendonly) => {
  const client = await open(copyFixture(name, '0.5.0'), ['--appendonly', appendonly]);
  expect(await client.send('XPENDING', 'stream', 'group', '-', '+', 9)).toEqual([
    ['1-0', '', -1, 3],
    ['2-0', 'reader', expect.any(Number), 1],
  ]);
  expect(await client.send('XADD', 'stream', 'IDMP', 'producer', 'request', '*', 'f', 'c')).toBe(
    `${DEADLINE}-1`,
  );
  expect(String(await client.send('XINFO', 'STREAM', 'stream'))).toMatch(
    /^length,3,.*idmp-duration,86400,idmp-maxsize,7,/,
  );
});

const SERIES_AND_SKETCHES: [command: string, reply: string][] = [
  ['DBSIZE', '7'],
  ['TS.RANGE series - +', '10,1.5,20,2.5,110,-4,120,10'],
  ['TS.RANGE plain - +', '1,1,3,3,4,4,5,5,6,7'],
  ['PEXPIRETIME plain', `${DEADLINE}`],
  ['TS.QUERYINDEX room=kitchen', 'series'],
  ['CF.MEXISTS cuckoo a b c d e f g h i', '0,1,1,1,1,1,1,1,1'],
  ['CMS.QUERY counts a b c', '4,5,0'],
  ['TOPK.LIST top WITHCOUNT', 'tea,5,jam,4'],
  ['TDIGEST.BYRANK digest 0 1 2 3 4', '11,12,14,15,240'],
  // These samples close the rule's open bucket, and need the duplicate policy.
  ['TS.MADD series 200 1 series 200 2', '200,200'],
  ['TS.GET series', '200,3'],
  ['TS.RANGE averages - +', '0,2,100,3'],
];

test.each([
  ['rdb', 'no'],
  ['aof-rdb-base', 'yes'],
  ['aof-command-base', 'yes'],
])('the time series and sketches in the %s of 0.6.0 are whole', async (name, appendonly) => {
  const client = await open(copyFixture(name, '0.6.0'), ['--appendonly', appendonly]);
  for (const [command, reply] of SERIES_AND_SKETCHES)
    expect(String(await client.send(...command.split(' '))), command).toBe(reply);
  expect(String(await client.send('TS.INFO', 'series'))).toContain('retentionTime,1000000,');
});

test('a primary of 0.7.0 with `aof-recent` keeps its AOF, which has no offset to compare', async () => {
  const { client, before, after } = await openNode('0.7.0', '--appendonly', 'yes');
  expect(before).toMatch(/ durability aof-recent\n$/);
  expect(after.replace(/ durability aof-written:.*/, '')).toBe(before.replace(/ durability .*/, ''));
  expect(await client.send('CLUSTER', 'COUNTKEYSINSLOT', 3300)).toBe(2);
});

describe('release 0.8.0', () => {
  test('slots that were offered to the target of a migration are in doubt, and leave the line', async () => {
    const { before, after } = await openNode('0.8.0');
    expect(before).toMatch(/ 0-8191\n.* doubtfulSlots 100-199\n$/s);
    expect(after).toBe(before.replace(' 0-8191', ' 0-99 200-8191'));
  });

  test.each([
    ['cluster', 'Cluster ready'],
    ['group', 'Group ready'],
  ])('the directory of `kvasir %s start` keeps its data and parameters', async (kind, ready) => {
    const directory = copyFixture(`local-${kind}`, '0.8.0');
    const [port, bus] = [await freePort(), await freePort()];
    const path = join(directory, `${kind}.json`);
    writeFileSync(path, readFileSync(path, 'utf8').replace(': 7000', `: ${port}`));
    renameSync(join(directory, '7000'), join(directory, `${port}`));
    const tool = new ToolProcess([...KVASIR, kind, 'start', '--dir', directory, '--', '--cluster-port', bus]);
    await tool.printed(ready);
    const cli = new ToolProcess([...KVASIR, 'cli', '-p', port, '-a', 'example']);
    expect((await cli.finish('get a\nconfig get hz\n')).stdout).toBe('1\nhz\n20\n');
    expect(await tool.kill('SIGINT')).toMatchObject({ code: 0 });
  });
});

async function orderIn(dir: string, options: object) {
  const server = createServer({ dir, loglevel: 'nothing', ...options });
  await server.listen();
  return server.call('GET', 'order').finally(() => server.close({ save: false }));
}

describe('release 0.9.0', () => {
  test('an embedded server finds the AOF that is named after its dbfilename', async () => {
    expect(await orderIn(copyFixture('embedded', '0.9.0'), { dbfilename: 'app.rdb' })).toBe('new');
  });

  test('a snapshot records that the AOF beside it is older', async () => {
    for (const appendonly of [true, false])
      expect(await orderIn(copyFixture('newer-snapshot', '0.9.0'), { appendonly })).toBe('new');
  });

  test('nodes.conf with `busPassword` starts with the password of the server alone', async () => {
    const { before, after } = await openNode('0.9.0', '--requirepass', 'example');
    expect(before).toMatch(/ busPassword 1\n$/);
    expect(after).toBe(before);
  });
});

test.each(['covered-snapshot', 'retired-aof'])('the record of release 0.10.0 decides in %s', async (name) => {
  for (const appendonly of [true, false]) {
    const directory = copyFixture(name, '0.10.0');
    expect(await orderIn(directory, { appendonly })).toBe('new');
    expect(existsSync(join(directory, 'unloaded'))).toBe(false);
  }
});

test.each(['default-stopped', 'default-killed'])(
  'the implied AOF of 0.10.0 in %s gives way to the journal',
  async (name) => {
    const directory = copyFixture(name, '0.10.0');
    for (let i = 0; i < 2; i++) expect(await orderIn(directory, {})).toBe('new');
    expect(readdirSync(directory, { recursive: true }).sort()).toEqual(['appendonlydir', 'dump.rdb']);
  },
);

test('a journal of format 1 is replayed', async () => {
  expect(await orderIn(copyFixture('journal', '0.11.0'), {})).toBe('new');
});
