/** `maxclients-reserved` and `priority-subnets`. */
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';

let server: RunningKvasir;
let admin: RespClient;
const open: RespClient[] = [];

beforeAll(async () => {
  server = await startKvasir(['--maxclients', '5', '--bind', '127.0.0.1', '::1'], { unix: true });
  admin = await server.connect();
});
afterEach(async () => {
  for (const client of open.splice(0)) client.close();
  await expect.poll(() => infoField(admin, 'connected_clients', 'clients')).toBe('1');
  expect(await infoField(admin, 'connected_priority_clients', 'clients')).toBe('0');
});
afterAll(() => server.kill());

const configure = (subnets: string, reserved: number) =>
  admin.send('CONFIG', 'SET', 'priority-subnets', subnets, 'maxclients-reserved', reserved);

/**
 * Connects from each loopback address in turn, or over the Unix socket, and returns which connections were
 * admitted.
 */
async function admitted(...sources: string[]): Promise<boolean[]> {
  const results = [];
  for (const source of sources) {
    const host = source === '::1' ? source : '127.0.0.1';
    const client = await server.connect(
      source === 'unix' ? { path: server.path } : { host, localAddress: source },
    );
    open.push(client);
    results.push((await client.send('PING').catch(() => null)) === 'PONG');
  }
  return results;
}

const [APP, OPS] = ['127.0.0.1', '127.0.0.2'];

test('other clients leave the reserved connections free, and maxclients limits all', async () => {
  await configure(OPS, 2);
  expect(await admitted(APP, APP, APP, 'unix')).toEqual([true, true, false, false]);
  expect(await admitted(OPS, OPS, OPS)).toEqual([true, true, false]);
  expect(await infoField(admin, 'connected_priority_clients', 'clients')).toBe('2');
  expect(await infoField(admin, 'rejected_connections', 'stats')).toBe('3');
  expect(await infoField(admin, 'rejected_priority_connections', 'stats')).toBe('1');
});

test('priority clients may take more than is reserved, and keep their class after a change', async () => {
  await configure(OPS, 2);
  expect(await admitted(OPS, OPS, OPS, APP, APP)).toEqual([true, true, true, true, false]);
  await configure('', 2);
  expect(await infoField(admin, 'connected_priority_clients', 'clients')).toBe('3');
});

test.each(['no', 'yes'])(
  'the connections stay reserved when descriptors run out before maxclients, with durable-replication %s',
  async (durable) => {
    const limited = await startKvasir(
      ['--priority-subnets', OPS, '--maxclients-reserved', '4', '--durable-replication', durable],
      {
        wrapper: ['prlimit', '--nofile=128'],
      },
    );
    onTestFinished(() => limited.kill());
    const admits = async (localAddress: string) =>
      (await (await limited.connect({ localAddress })).send('PING').catch(() => null)) === 'PONG';
    while (await admits(APP));
    await limited.logged(/few file descriptors are left/);
    for (let i = 0; i < 10; i++) await admits(APP);
    for (let i = 0; i < 4; i++) expect(await admits(OPS)).toBe(true);
  },
);

test('nothing is reserved without subnets', async () => {
  await configure('', 5);
  expect(await admitted(APP)).toEqual([true]);
});

test.each([
  ['127.0.0.128/25', ['127.0.0.128', '127.0.0.255'], ['127.0.0.127', '127.0.1.128', '::1']],
  ['0.0.0.0/0', [APP], ['::1', 'unix']],
  ['::/0', ['::1'], [APP]],
  ['::ffff:127.0.0.2 ::FFFF:7f00:100/120', [OPS, '127.0.1.9'], [APP, '127.0.2.9', '::1']],
  ['::2/127, 127.2.0.0/15\t127.0.0.9,', ['127.3.0.1', '127.0.0.9'], ['::1', '127.4.0.1', '127.0.0.8']],
])('%j admits %j and not %j', async (subnets, inside, outside) => {
  expect(await configure(subnets, 100)).toBe('OK');
  expect(await admitted(...inside, ...outside)).toEqual([
    ...inside.map(() => true),
    ...outside.map(() => false),
  ]);
});

test.each([
  'localhost',
  '127.0.0.1/33',
  '::1/129',
  '127.0.0.1/',
  '127.0.0.1/-1',
  '127.0.0/8',
  '::1%lo',
  '/8',
])('%j is refused', async (subnet) => {
  expect(await configure(`127.0.0.1 ${subnet}`, 1)).toEqual({
    message: expect.stringContaining('Invalid IP address or CIDR subnet'),
  });
});

test.each([1024, 72])(
  'a durable primary with %i descriptors admits replicas beyond maxclients, and no other client',
  async (limit) => {
    const durable = ['--durable-replication', 'yes', '--repl-diskless-sync-delay', '0'];
    const primary = await startKvasir([...durable, '--maxclients', '1'], {
      wrapper: ['prlimit', `--nofile=${limit}`],
    });
    onTestFinished(() => primary.kill());
    const only = await primary.connect();
    expect(await only.send('PING')).toBe('PONG');
    const full = { message: 'ERR max number of clients reached' };
    const extra = await primary.connect();
    expect(await extra.pipeline([['PING'], ['SET', 'key', 1]])).toMatchObject([full, full]);
    await extra.closed();
    const idle = await Promise.all(Array.from({ length: 40 }, () => primary.connect()));
    const replica = await startKvasir([...durable, '--replicaof', '127.0.0.1', `${primary.port}`]);
    onTestFinished(() => replica.kill());
    await expect.poll(() => only.send('INFO', 'replication')).toContain('state=online');
    for (const client of idle) expect(await client.readReply()).toMatchObject(full);
    expect(await infoField(only, 'rejected_connections', 'stats')).toBe('41');
    expect(await only.send('EXISTS', 'key')).toBe(0);
  },
);

test('a dual-channel sync beyond maxclients may wait for its snapshot', async () => {
  const options = ['--durable-replication', 'yes', '--dual-channel-replication-enabled', 'yes'];
  const primary = await startKvasir([...options, '--maxclients', '1', '--repl-diskless-sync-delay', '5']);
  onTestFinished(() => primary.kill());
  const only = await primary.connect();
  await only.send('SET', 'key', 1);
  const replica = await startKvasir([...options, '--replicaof', '127.0.0.1', `${primary.port}`]);
  onTestFinished(() => replica.kill());
  await expect.poll(() => only.send('INFO', 'replication'), { timeout: 30_000 }).toContain('state=online');
});
