/** A replica that cannot hold its primary's data, or that reaches the wrong server, keeps its own data and confirms nothing. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { ReplyReader } from '../../../src/base/reply-reader.js';
import { memberOptions, startCluster } from '../../support/cluster.js';
import { freePort, startKvasir } from '../../support/kvasir.js';
import { infoField, linked, same } from '../../support/replication.js';
import { encodeCommand } from '../../support/resp-client.js';

async function pair(...replicaOptions: string[]) {
  const options = ['--enable-debug-command', 'yes', '--repl-diskless-sync-delay', '0'];
  const servers = await Promise.all([startKvasir(options), startKvasir([...options, ...replicaOptions])]);
  for (const server of servers) onTestFinished(() => server.kill());
  const [primary, replica] = await Promise.all([servers[0].connect(), servers[1].connect()]);
  await replica.send('REPLICAOF', '127.0.0.1', servers[0].port);
  await linked(replica);
  await primary.send('SET', 'k', 'in 0');
  expect(await primary.send('WAIT', 1, 0)).toBe(1);
  return { primary, replica, replicaServer: servers[1] };
}

const WRITE_IN_5 = [
  ['SELECT', '5'],
  ['SET', 'k', 'in 5'],
];

test.each([
  ['alone', WRITE_IN_5],
  ['in a transaction', [['MULTI'], ['SET', 'k', 'half'], ...WRITE_IN_5, ['EXEC']]],
])(
  'a write to a database that the replica lacks is neither applied nor confirmed: %s',
  async (_name, commands) => {
    const { primary, replica } = await pair('--databases', '2');
    await primary.pipeline(commands);
    await expect.poll(() => infoField(replica, 'replica_sync_error')).toMatch('database 5');
    expect(await primary.send('WAIT', 1, 200)).toBe(0);
    expect(await replica.send('GET', 'k')).toBe('in 0');

    await primary.send('FLUSHDB');
    await linked(replica);
    await primary.pipeline([
      ['SELECT', 0],
      ['SET', 'k', 'again'],
    ]);
    expect(await primary.send('WAIT', 1, 0)).toBe(1);
    expect(await infoField(replica, 'replica_failed_commands')).toBe('0');
    await same(primary, replica);
  },
);

test('a replica confirms no offset after a write that failed', async () => {
  const { primary, replica } = await pair('--replica-read-only', 'no');
  await replica.send('SET', 'list', 'a string');
  await primary.pipeline([
    ['RPUSH', 'list', 'a'],
    ['SET', 'k', 'later'],
  ]);
  await expect.poll(() => replica.send('GET', 'k')).toBe('later');
  expect(await primary.send('WAIT', 1, 1500)).toBe(0);
});

test.each([
  ['yes', false],
  ['no', true],
])('the log of a failed write, with hide-user-data-from-log %s', async (hide, showsData) => {
  const { primary, replica, replicaServer } = await pair(
    ...['--hide-user-data-from-log', hide, '--replica-read-only', 'no', '--rename-command', 'HSET', ''],
  );
  await primary.send('XGROUP', 'CREATE', 'secret-key', 'g', '$', 'MKSTREAM');
  await primary.send('WAIT', 1, 0);
  await replica.send('XGROUP', 'DESTROY', 'secret-key', 'g');
  await primary.send('XGROUP', 'SETID', 'secret-key', 'g', 0);
  await primary.send('HSET', 'h', 'f', 'secret-value');
  await expect.poll(() => replicaServer.log).toMatch(/CRITICAL.*NOGROUP.*CRITICAL.*unknown command 'HSET'/s);
  for (const secret of ['secret-key', 'secret-value'])
    expect(replicaServer.log.includes(secret)).toBe(showsData);
});

test('a replica reports the duration of its last full sync', async () => {
  const { primary, replica } = await pair();
  expect(await infoField(replica, 'last_successful_sync_duration_ms')).toMatch(/^\d+$/);
  const [, port] = (await primary.send('CONFIG', 'GET', 'port')) as string[];
  const [, , info] = await replica.pipeline([
    ['REPLICAOF', 'NO', 'ONE'],
    ['REPLICAOF', '127.0.0.1', port!],
    ['INFO'],
  ]);
  expect(info).toContain('last_successful_sync_duration_ms:-1\r\n');
});

test('a replica confirms no offset after a script of its primary that failed', async () => {
  const replica = await startKvasir();
  onTestFinished(() => replica.kill());
  const client = await replica.connect();
  const rdb = 'REDIS0009\xff\0\0\0\0\0\0\0\0';
  const log = Buffer.concat(
    [
      ['EVALSHA', '0'.repeat(40), 0],
      ['REPLCONF', 'GETACK', '*'],
      ['SET', 'later', 1],
      ['REPLCONF', 'GETACK', '*'],
    ].map(encodeCommand),
  );
  const acks: number[] = [];
  // Before version 5, Redis replicates scripts instead of their effects.
  const primary = createServer((socket) => {
    const reader = new ReplyReader<string | string[]>(
      ([name, option, offset]) => {
        if (option === 'ACK') acks.push(Number(offset));
        else if (name !== 'PSYNC') socket.write(name === 'PING' ? '+PONG\r\n' : '+OK\r\n');
        else socket.write(`+FULLRESYNC ${'a'.repeat(40)} 100\r\n$${rdb.length}\r\n${rdb}${log}`, 'latin1');
      },
      { scalar: (_type, text) => `${text}`, aggregate: (_type, items) => items as string[] },
    );
    socket.on('error', () => {});
    // While it loads, a replica sends bare newlines to keep the link alive.
    socket.on('data', (bytes) => reader.push(Buffer.from(`${bytes}`.replace(/(?<!\r)\n/g, ''))));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void primary.close());
  await once(primary, 'listening');
  await client.send('REPLICAOF', '127.0.0.1', (primary.address() as AddressInfo).port);
  await expect.poll(() => client.send('GET', 'later')).toBe('1');
  const seen = acks.length;
  await expect.poll(() => acks.length).toBeGreaterThan(seen);
  expect(Math.max(...acks)).toBe(100);
});

test("a cluster replica does not copy another node that has its primary's address", async () => {
  const [primary, replica] = await startCluster(1, 1, ['--cluster-node-timeout', '600000']);
  onTestFinished(() => replica!.server.kill());
  await linked(replica!.client);
  await primary!.client.send('SET', 'k', 'v');
  await same(primary!.client, replica!.client);
  await primary!.server.kill();
  const other = await startKvasir(memberOptions(await freePort()), { port: primary!.server.port });
  onTestFinished(() => other.kill());
  await replica!.server.logged(/Not synchronizing with .*: it is node/);
  expect(await replica!.client.send('DBSIZE')).toBe(1);
});
