/** `kvasir cli` and valkey-cli print the same bytes. */
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { KVASIR, ToolProcess } from '../support/tool-process.js';
import { findValkeyServer, startValkey } from '../support/valkey.js';

const valkey = findValkeyServer();

const COMMON = String.raw`flushall
set "a b" 'it\'s'
mget "a b" missing
echo "\xc3\xa9\n\t\x00\\"
echo ""

12 rpush list x
lrange list 0 -1
incrby n 9223372036854775807
xadd s 1-1 f v
xread streams s 0
multi
zadd z 1.5 a
zrange z 0 -1 withscores
hgetall missing
smembers missing
exec
eval "return {{},{map={a={1,2}}},{map={b={1}}},{map={c={map={x=1}}}}}" 0
${['double', 'null', 'set', 'map', 'verbatim', 'true'].map((type) => `debug protocol ${type}`).join('\n')}
rpush words message channel text
lrange words 0 -1
`;
/** For these, valkey-cli's JSON is invalid. */
const NOT_JSON = String.raw`echo "\xff\"\x7f"
nope
eval "return {1,{err='E x'},{double=1/0}}" 0
info cluster
`;

test.skipIf(valkey === undefined)('every output format matches', async () => {
  const server = await startValkey(valkey!, ['--enable-debug-command', 'yes']);
  onTestFinished(() => server.stop());
  for (const flags of [
    '-2',
    '-3 -d , -D ;',
    '--no-raw',
    '--no-raw -3',
    '--csv -3',
    '--json',
    '--quoted-json -2',
  ]) {
    const input = flags.includes('json') ? COMMON : COMMON + NOT_JSON;
    const run = (...program: string[]) =>
      new ToolProcess([...program, '-p', server.port, ...flags.split(' ')]).finish(input);
    const expected = await run(join(dirname(valkey!), 'valkey-cli'));
    expect(expected.stdout).toContain('9223372036854775807');
    expect(await run(...KVASIR, 'cli'), flags).toEqual(expected);
  }
});

test.skipIf(valkey === undefined)('the diagnostic modes print what valkey-cli prints', async () => {
  const server = await startValkey(valkey!, [
    '--maxmemory-policy',
    'allkeys-lfu',
    '--lfu-log-factor',
    '0',
    '--lfu-decay-time',
    '0',
  ]);
  onTestFinished(() => server.stop());
  const client = await server.connect();
  onTestFinished(() => client.close());
  await client.pipeline([
    ['MSET', 'a\0\xff"', 'the longest of the strings', 'b', 'short', 'empty', ''],
    ['RPUSH', 'list', 1, 2, 3],
    ['HSET', 'hash', 'f', 'v'],
    ['ZADD', 'zset', 1, 'm'],
    ['XADD', 'stream', '*', 'f', 'v'],
    ['MGET', 'b', 'b', 'a\0\xff"'],
  ]);
  const start = (...args: string[]) =>
    [[join(dirname(valkey!), 'valkey-cli')], [...KVASIR, 'cli']].map(
      (program) => new ToolProcess([...program, '-p', server.port, ...args]),
    );
  const outputs = (...args: string[]) =>
    Promise.all(start(...args).map(async (tool) => (await tool.finish()).stdout));

  // valkey-cli's --bigkeys changes the keys' access counters, so it comes last. It lists the types in no
  // fixed order.
  for (const mode of [
    '--hotkeys-count 2',
    '--memkeys',
    '--memkeys-samples 1 --pattern l*',
    '--bigkeys --count 2',
  ]) {
    const [theirs, ours] = (await outputs(...mode.split(' '))).map((text) =>
      text.split('Summary')[1]!.split('\n').sort(),
    );
    expect(ours, mode).toEqual(theirs);
  }
  for (const format of ['--raw', '--csv', '--json']) {
    const [theirs, ours] = (await outputs('--latency', '-i', '0.02', format)).map((text) =>
      text.replace(/\d+/g, '0'),
    );
    expect(ours).toBe(theirs);
  }

  await client.send('CONFIG', 'SET', 'maxmemory-policy', 'noeviction');
  expect(await new ToolProcess([...KVASIR, 'cli', '-p', server.port, '--hotkeys']).finish()).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('CONFIG SET maxmemory-policy allkeys-lfu'),
  });
});
