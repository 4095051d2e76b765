/** The diagnostic modes of `kvasir cli`. test/interop/shell-output.test.ts compares their output with valkey-cli's. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { ReplyReader } from '../../../src/base/reply-reader.js';
import { Certificates } from '../../support/certificates.js';
import { startCluster } from '../../support/cluster.js';
import { freePort, type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';
import type { RespArgument, RespClient } from '../../support/resp-client.js';
import { addressOf, route } from '../../support/tool-cluster.js';
import { KVASIR, ToolProcess } from '../../support/tool-process.js';

const certificates = new Certificates();
const tlsPort = await freePort();
let server: RunningKvasir;
let client: RespClient;

beforeAll(async () => {
  server = await startKvasir([
    '--lfu-log-factor',
    '0',
    '--lfu-decay-time',
    '0',
    ...certificates.serverOptions(tlsPort),
  ]);
  client = await server.connect();
});
beforeEach(async () => {
  await client.pipeline([
    ['FLUSHALL'],
    ['SELECT', 0],
    ['CONFIG', 'SET', 'maxmemory-policy', 'noeviction', 'hotkeys-top-k', 0],
  ]);
});
afterAll(async () => {
  await server.stop();
  certificates.remove();
});

const cliAt = (port: number, ...args: RespArgument[]) =>
  new ToolProcess([...KVASIR, 'cli', '-p', port, ...args.map(String)]);
const cli = (...args: RespArgument[]) => cliAt(server.port, ...args);
const failure = (text: string) => ({ code: 1, stderr: expect.stringContaining(text) });
const times = <T>(count: number, make: (i: number) => T) => Array.from({ length: count }, (_, i) => make(i));

async function output(tool: ToolProcess): Promise<string> {
  const { code, stdout, stderr } = await tool.finish();
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  return stdout;
}

test('the scans change neither frequency nor idle time, and know the types of modules', async () => {
  await client.pipeline([
    ['CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lfu'],
    ['SET', 'string', 'value'],
    ['RPUSH', 'list', 1, 2],
    ['JSON.SET', 'json', '$', '[1]'],
    ['BF.ADD', 'bloom', 1],
    ['PHSET', 'paths', '/a', 'FIELDS', 1, 'f', 'v'],
  ]);
  const keys = ['string', 'list', 'json', 'bloom', 'paths'];
  const frequencies = () => client.pipeline(keys.map((key) => ['OBJECT', 'FREQ', key]));
  const before = await frequencies();
  const report = await output(cli('--bigkeys'));
  expect(report).toContain(`Biggest pathhash found '"paths"' has 1 paths\n`);
  expect(report).toContain(
    `Biggest ReJSON-RL found '"json"' has ${await client.send('MEMORY', 'USAGE', 'json')} bytes\n`,
  );
  for (const mode of ['--memkeys', '--hotkeys'])
    expect(await output(cli(mode))).toContain('\nSampled 5 keys');
  expect(await frequencies()).toEqual(before);

  await client.send('CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru');
  await client.send('RESTORE', 'idle', 0, String(await client.send('DUMP', 'list')), 'IDLETIME', 1000);
  await output(cli('--bigkeys'));
  expect(await client.send('OBJECT', 'IDLETIME', 'idle')).toBeGreaterThanOrEqual(999);
});

test('a restricted user, over TLS and in another database', async () => {
  await client.pipeline([
    ['ACL', 'SETUSER', 'app', 'reset', 'on', '>pw', '~app:*', '+@read', '+select'],
    ['SELECT', 3],
    ['MSET', 'app:\xff\n', 'abc', 'other', 'a longer value'],
  ]);
  const tls = [
    '--tls',
    '--cacert',
    certificates.ca,
    '--cert',
    certificates.path('client.crt'),
    '--key',
    certificates.path('client.key'),
  ];
  const asApp = (...args: string[]) =>
    cliAt(tlsPort, ...tls, '--user', 'app', '-a', 'pw', '--no-auth-warning', '-n', 3, ...args);
  expect(await asApp('--bigkeys').finish()).toMatchObject({ ...failure('+client|no-touch'), stdout: '' });
  expect(await output(asApp('--memkeys'))).toContain(
    'Sampled 1 keys in the keyspace!\nSkipped 1 keys that this user may not read.\n',
  );
  await client.send('ACL', 'SETUSER', 'app', '+client|no-touch');
  expect(await output(asApp('--bigkeys', '--pattern', 'app:*'))).toContain(
    String.raw`found '"app:\xff\n"' has 3 bytes`,
  );
  for (const mode of ['--stat', '--latency'])
    expect(await asApp(mode).finish()).toMatchObject({ ...failure('NOPERM'), stdout: '' });
});

test('keys that vanish, change their type or move during the scan are left out', async () => {
  const replies: Record<string, string> = {
    'SCAN 0': '*2\r\n+0\r\n*5\r\n+gone\r\n+emptied\r\n+retyped\r\n+moved\r\n+kept',
    'TYPE gone': '+none',
    'LLEN emptied': ':0',
    'LLEN retyped': '-WRONGTYPE Operation against a key holding the wrong kind of value',
    'LLEN moved': '-ASK 1 127.0.0.1:1',
    'LLEN kept': ':2',
  };
  const mock = createServer((socket) => {
    const requests = new ReplyReader((request) => {
      const [command, argument] = (request as Buffer[]).map(String);
      socket.write(`${replies[`${command} ${argument}`] ?? (command === 'TYPE' ? '+list' : '+OK')}\r\n`);
    });
    socket.on('data', (chunk) => requests.push(chunk)).on('error', () => {});
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void mock.close());
  await once(mock, 'listening');
  const report = await output(cliAt((mock.address() as AddressInfo).port, '--bigkeys'));
  expect(report).toContain('\nSampled 1 keys in the keyspace!\nSkipped 1 keys whose slot is moving');
  expect(report).toContain('\n1 lists with 2 items');
});

test('Ctrl+C or a lost connection ends a scan with the summary so far', async () => {
  await client.pipeline(times(5000, (i) => ['SET', i, 'value']));
  const interrupted = cli('--bigkeys', '-i', 9999);
  await interrupted.printed('found so far');
  const partial = expect.stringMatching(
    /Summary -+\n\n\[\d\d\.\d\d%\] Sampled \d+ keys.*Biggest string found/s,
  );
  expect(await interrupted.kill('SIGINT')).toEqual({ code: 0, stdout: partial, stderr: '' });

  const disconnected = cli('--memkeys', '--count', 1, '-i', 1);
  await disconnected.printed('found so far');
  await client.send('CLIENT', 'KILL', 'SKIPME', 'yes');
  expect(await disconnected.exited).toMatchObject({ ...failure(`:${server.port}`), stdout: partial });
});

test('--hotkeys without an LFU policy uses HOTKEYS, or names the remedy', async () => {
  expect(await cli('--hotkeys').finish()).toMatchObject(failure('CONFIG SET hotkeys-top-k'));
  await client.send('CONFIG', 'SET', 'hotkeys-top-k', 16, 'hotkeys-sampling-percentage', 100);
  const load = [
    ['SELECT', 2],
    ...times(9, () => ['GET', 'hot\xff']),
    ['SELECT', 0],
    ['GET', 'warm'],
    ['GET', 'warm'],
    ['GET', 'cool'],
  ];
  const timer = setInterval(() => void client.pipeline(load), 20);
  onTestFinished(() => clearInterval(timer));
  const names = async (...args: RespArgument[]) =>
    (await cli(...args).finish()).stdout.match(/(?<=^hot key found with rate: \d+\tkeyname: ).*/gm);
  await expect.poll(() => names('--hotkeys-count', 2)).toEqual(['"hot\\xff" in db 2', '"warm" in db 0']);
  await expect.poll(() => names('--hotkeys', '-n', 0, '--pattern', '[hc]*')).toEqual(['"cool" in db 0']);
});

test('--stat and --latency-history go on after a lost connection', async () => {
  await client.pipeline([
    ['SET', 'a', 1],
    ['SELECT', 1],
    ['SET', 'b', 1],
  ]);
  const stat = cli('--stat', '-i', 0.02);
  const history = cli('--latency-history', '--json', '-i', 0.02);
  await stat.printed('\n2    ');
  await history.printed('\n');
  expect(JSON.parse(history.stdout.split('\n')[0]!).count).toBeGreaterThan(0);
  await client.pipeline([
    ['CLIENT', 'KILL', 'SKIPME', 'yes'],
    ['SET', 'c', 1],
  ]);
  await stat.printed('\n3    ');
  await expect.poll(() => infoField(client, 'connected_clients')).toBe('3');
  for (const tool of [stat, history]) {
    tool.child.stdout.destroy();
    expect(await tool.exited).toMatchObject({ code: 141 });
  }
});

test('--latency shows a stall', async () => {
  const live = cli('--latency', '--no-raw');
  await live.printed(' samples)');
  await client.send('CLIENT', 'PAUSE', 300);
  await expect.poll(() => Number(live.stdout.match(/(?<=max: )[\d.]+/g)!.at(-1))).toBeGreaterThan(100);
});

test.each([
  ['--bigkeys --memkeys-samples 1', 'cannot be combined'],
  ['--stat ping', 'takes no command'],
  ['--hotkeys --json', 'no CSV or JSON'],
  ['--latency --pattern a', '--pattern and --count need'],
])('%s is refused', async (line, message) => {
  expect(await cli(...line.split(' ')).finish()).toMatchObject(failure(message));
});

test('-c covers every primary, follows a failover, and reports a node that is down', async () => {
  const nodes = await startCluster(2, 1, [
    '--cluster-node-timeout',
    '60000',
    '--cluster-databases',
    '2',
    '--maxmemory-policy',
    'allkeys-lfu',
  ]);
  onTestFinished(async () => void (await Promise.all(nodes.map(({ server }) => server.kill()))));
  const [first, second, replica] = [nodes[0]!, nodes[1]!, nodes[2]!];
  const seed = first.server.port;
  // The key "a" is in a slot of the second primary.
  await route(
    [first, second],
    [...times(99, (i) => ['SET', i, 'v']), ['SET', 'a', 'biggest'], ['GET', 'a']],
    1,
  );
  for (const { client } of nodes)
    await expect
      .poll(async () => String(await client.send('CLUSTER', 'NODES')).match(/slave/g))
      .toHaveLength(2);

  const report = await output(cliAt(replica.server.port, '-c', '-n', 1, '--bigkeys'));
  expect(report).toContain('\nSampled 100 keys');
  expect(report).toContain(`Biggest string found '"a"' has 7 bytes on ${addressOf(second)}\n`);
  expect(await output(cliAt(seed, '-c', '-n', 1, '--hotkeys-count', 1))).toContain(
    `keyname: "a" on ${addressOf(second)}\n`,
  );
  const lines = (await output(cliAt(seed, '-c', '--latency', '--csv', '-i', 0.05))).trim().split('\n');
  expect(lines.map((line) => line.replace(/,\d+,\d+,[\d.]+,\d+$/, '')).sort()).toEqual(
    [first, second].map(addressOf).sort(),
  );
  expect(await cliAt(second.server.port, '-c', '-n', 1, '--scan', '--pattern', 'a').finish()).toMatchObject({
    code: 0,
    stdout: 'a\n',
    stderr: `Warning: -c does not apply to --scan, which covers only ${addressOf(second)}.\n`,
  });
  expect(await output(cli('-c', '--bigkeys'))).toContain('\nSampled 0 keys');

  await expect.poll(() => infoField(replica.client, 'db1')).toBe(await infoField(first.client, 'db1'));
  expect(await output(cliAt(replica.server.port, '-n', 1, '--bigkeys'))).toMatch(
    /\nSampled [1-9]\d keys in the keyspace!\nTotal/,
  );

  const stat = cliAt(seed, '-c', '--stat', '-i', 0.05);
  await stat.printed('\n100   ');
  await first.server.kill();
  await stat.printed('(1 of 2 primaries)\n');
  expect(await cliAt(second.server.port, '-c', '-n', 1, '--memkeys').finish()).toMatchObject({
    ...failure(`${addressOf(first)}: could not connect`),
    stdout: expect.stringContaining(`Incomplete: the scan of ${addressOf(first)} failed.`),
  });
  await replica.client.send('CLUSTER', 'FAILOVER', 'TAKEOVER');
  await stat.printed('\n100   ');
});
