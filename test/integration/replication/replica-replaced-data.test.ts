/**
 * Writes that a full sync has replaced are never confirmed afterwards, and a refused sync replaces no data.
 */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { infoField, linked, until } from '../../support/replication.js';

async function start(...options: string[]) {
  const server = await startKvasir(['--save', '', '--repl-diskless-sync-delay', '0', ...options]);
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

type Node = Awaited<ReturnType<typeof start>>;

async function follow(replica: Node, primary: Node): Promise<void> {
  await primary.client.send('REPLICAOF', 'NO', 'ONE');
  await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
  await linked(replica.client);
}

test('WAIT and WAITAOF confirm a write after a partial sync, but not after a full one', async () => {
  const [a, b] = await Promise.all([start(), start()]);
  const writer = await a.server.connect();
  await follow(b, a);
  await writer.send('SET', 'kept', 1);
  await writer.send('WAIT', 1, 0);
  await a.client.send('FAILOVER');
  await linked(a.client);
  await follow(b, a);
  expect(await writer.send('WAIT', 1, 0)).toBe(1);

  await b.client.send('REPLICAOF', 'NO', 'ONE');
  await writer.send('SET', 'lost', 1);
  await follow(a, b);
  await follow(b, a);
  expect(await b.client.send('EXISTS', 'lost')).toBe(0);
  const refusal = async (...command: string[]) => JSON.stringify(await writer.send(...command));
  expect(await refusal('WAIT', '1', '100')).toMatch(/last write may be lost/);
  expect(await refusal('WAITAOF', '0', '1', '100')).toMatch(/last write may be lost/);
  expect(await writer.send('EVAL', "return redis.call('WAIT', 1, 0)", 0)).toBe(0);
  expect(await a.client.send('WAIT', 1, 0)).toBe(1);
  await writer.send('SET', 'new', 1);
  expect(await writer.send('WAIT', 1, 0)).toBe(1);
});

test.each(['swapdb', 'disabled'])(
  'a library that does not compile leaves the old data (%s)',
  async (mode) => {
    const library = '#!other name=l\n';
    // One function record, the end, and a checksum of zero, which is not verified.
    const rdb = `REDIS0011\xf5${String.fromCharCode(library.length)}${library}\xff${'\0'.repeat(8)}`;
    const primary = createServer((socket) => {
      socket.on('error', () => socket.destroy());
      socket.on('data', (bytes) => {
        for (const [name] of bytes.toString().matchAll(/PING|REPLCONF|PSYNC/g)) {
          const sync = `+FULLRESYNC ${'a'.repeat(40)} 0\r\n$${rdb.length}\r\n${rdb}`;
          socket.write(name === 'PSYNC' ? sync : '+OK\r\n', 'latin1');
        }
      });
    }).listen(0, '127.0.0.1');
    onTestFinished(() => void primary.close());
    await once(primary, 'listening');
    const { server, client } = await start('--repl-diskless-load', mode);
    await client.send('SET', 'old', 'v');
    await client.send('REPLICAOF', '127.0.0.1', (primary.address() as AddressInfo).port);
    await server.logged(/Failed creating the library: Engine 'other' not found/);
    await until(
      'refusal',
      () => infoField(client, 'replica_sync_error'),
      (error) => error !== undefined,
    );
    await client.send('REPLICAOF', 'NO', 'ONE');
    expect(await client.send('GET', 'old')).toBe('v');
  },
);
