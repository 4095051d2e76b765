/** Files written by version 0.1.0 load completely. */
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { freePort, KvasirProcess, type ProcessSettings } from '../../support/kvasir-process.js';
import { RespError } from '../../support/resp-client.js';

function copyFixture(name: string) {
  const directory = mkdtempSync(join(tmpdir(), 'kvasir-release-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  cpSync(new URL(`../../fixtures/release-0.1.0/${name}`, import.meta.url), directory, { recursive: true });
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

test('nodes.conf with doubtful slots', async () => {
  const directory = copyFixture('cluster');
  const path = join(directory, 'nodes.conf');
  // Free ports replace those in the file, so that the node contacts no cluster that runs on this machine.
  const [port, bus] = [await freePort(), await freePort()];
  const saved = readFileSync(path, 'utf8')
    .replace(':7000@17000', `:${port}@${bus}`)
    .replace('@17001', `@${await freePort()}`)
    .replace('@17002', `@${await freePort()}`);
  writeFileSync(path, saved);
  const client = await open(
    directory,
    ['--cluster-enabled', 'yes', '--cluster-port', `${bus}`, '--cluster-node-timeout', '600000'],
    { port },
  );
  rmSync(path);
  expect(await client.send('CLUSTER', 'SAVECONFIG')).toBe('OK');
  const withoutLinkState = (text: string) => text.replace(/\d+ \d+ (\d+) (dis)?connected/g, '$1');
  expect(saved).toContain('doubtfulSlots 100-199,3300');
  expect(withoutLinkState(readFileSync(path, 'utf8'))).toBe(withoutLinkState(saved));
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
